"""Makes the copy of a source that contains all its bugs. Every line keeps its number."""

from .sites import Site


def rewrite(source: bytes, sites: list[tuple[Site, list[int]]]) -> bytes:
    """Each site comes with the numbers of its bugs. Sites nest or lie apart."""
    # (place, rank, order, bytes replaced, text). At one place: inner ends, outer ends, outer beginnings, inner ones, a replacement.
    edits: list[tuple[int, int, tuple[int, int], int, str]] = []
    for site, numbers in sites:
        # Of two sites with the same bytes, the one that wraps any expression goes around the one that rewrites an operator.
        depth = (site.start - site.end, 0 if site.middle is None else 1)
        edits.append((site.start, 1, depth, 0, site.before.format(*numbers)))
        edits.append((site.end, 0, (-depth[0], -depth[1]), 0, site.after))
        if site.middle is not None:
            start, end, text = site.middle
            edits.append((start, 2, depth, end - start, text.format(*numbers)))
    copy, done = bytearray(), 0
    for place, _, _, replaced, text in sorted(edits):
        copy += source[done:place] + text.encode("latin-1")
        done = place + replaced
    return bytes(copy + source[done:]).removeprefix(b"\xef\xbb\xbf")
