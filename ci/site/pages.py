"""MkDocs hooks. The site has README.md, the index and every file that their links lead to, at its path in the repository."""

import functools
import os
import re
from pathlib import Path
from typing import Any, Iterator
from urllib.parse import unquote, urlsplit
from xml.etree import ElementTree

from markdown_it import MarkdownIt
from markdown_it.token import Token
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page
from mkdocs.structure.toc import AnchorLink, TableOfContents

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
API_PAGE = "lockstep/README.md"
# Other files get the suffix .txt, so that browsers show them.
DISPLAYABLE = (".md", ".html", ".css", ".json", ".png", ".jpg", ".svg", ".txt")
THEME_SCRIPTS = {
    "js/jquery-3.6.0.min.js": Path("/usr/share/javascript/jquery/jquery.min.js"),
    "js/theme_extra.js": ROOT / "ci/site/site.js",
}
MARKDOWN = MarkdownIt("commonmark").enable("table")


def api_listing() -> str:
    compounds = ElementTree.parse(Path(os.environ["DOXYGEN_OUTPUT"], "tags.xml")).getroot()
    text = ""
    for title, kinds in ("Headers", ("file",)), ("Classes and functions", ("namespace", "class", "struct")):
        text += f"\n## {title}\n\n"
        for name, file in sorted((each.findtext("name"), each.findtext("filename")) for each in compounds if each.get("kind") in kinds):
            if name != "api.dox":
                text += f'- <a href="../api/{file}">`{name}`</a>\n'
    return text


def directory_listing(directory: Path) -> str:
    text = f"# {directory.relative_to(ROOT)}\n\n"
    for file in sorted(directory.glob("[!._]*")):
        title = file.read_text(encoding="utf-8").partition("\n")[0].lstrip("# ") if file.suffix == ".md" else file.name
        text += f"- [{title}]({file.name})\n"
    return text


@functools.cache
def tokens_of(page: str) -> list[Token]:
    file = ROOT / page
    text = file.read_text(encoding="utf-8") if file.exists() else directory_listing(file.parent)
    return MARKDOWN.parse(text + (api_listing() if page == API_PAGE else ""))


def resolve(page: str, url: str) -> str:
    """The path in the repository that a link leads to. A directory stands for its README, which may be generated."""
    target = ((ROOT / page).parent / unquote(urlsplit(url).path)).resolve()
    if not target.exists() or not target.is_relative_to(ROOT):
        raise PluginError(f"{page}: the link to {url} leads to no file of the repository")
    return str((target / "README.md" if target.is_dir() else target).relative_to(ROOT))


def local_links(page: str) -> Iterator[tuple[Token, str, str]]:
    """Yields token, attribute and URL of each link or image that names another file."""
    for block in tokens_of(page):
        for token in block.children or []:
            attribute = "src" if token.type == "image" else "href"
            url = str(token.attrs.get(attribute, ""))
            if urlsplit(url).path and not urlsplit(url).scheme:
                yield token, attribute, url


def reachable_files() -> set[str]:
    found = {"README.md", INDEX}
    pending = sorted(found)
    while pending:
        page = pending.pop()
        new = {resolve(page, url) for _, _, url in local_links(page)} - found
        found |= new
        pending += [path for path in new if path.endswith(".md")]
    return found


def on_config(config: Any) -> None:
    """Each section of the index becomes a menu of its links."""
    config["nav"] = [{"Overview": "README.md"}, {"Contents": INDEX}]
    for section in (ROOT / INDEX).read_text(encoding="utf-8").split("\n## ")[1:]:
        pages = [{title: resolve(INDEX, url)} for title, url in re.findall(r"\[(.*?)\]\((.*?)\)", section)]
        config["nav"].append({section.partition("\n")[0]: pages})
    # The theme's error page has absolute links, which break when the site is served below a prefix.
    config["theme"].static_templates.discard("404.html")


def site_file(name: str, source: Path, config: Any) -> File:
    file = File(name, str(ROOT), config["site_dir"], use_directory_urls=False)
    file.abs_src_path = str(source)
    return file


def on_files(files: Files, config: Any) -> Files:
    paths = reachable_files()
    orphans = {str(page.relative_to(ROOT)) for page in ROOT.glob("docs/**/*.md")} - paths
    if orphans:
        raise PluginError(f"no link leads to {', '.join(sorted(orphans))}: add one to {INDEX} or to a related page")
    site = [file for file in files if not Path(str(file.abs_src_path)).is_relative_to(ROOT)]  # the theme
    for path in sorted(paths.union(config["extra_css"])):
        site.append(site_file(path if path.endswith(DISPLAYABLE) else path + ".txt", ROOT / path, config))
    # Debian 12's theme refers to two scripts that its package lacks.
    for name, source in THEME_SCRIPTS.items():
        if name not in files.src_uris:
            site.append(site_file(name, source, config))
    return Files(site)


def on_page_read_source(**_: Any) -> str:
    """Gives MkDocs's own parser nothing to do: on_page_content renders the page."""
    return ""


def add_anchors(tokens: list[Token]) -> list[AnchorLink]:
    """Gives the headings the ids that GitHub gives them, and returns them as a tree."""
    parents = [AnchorLink("", "", 0)]
    slugs: list[str] = []
    for token, inline in zip(tokens, tokens[1:]):
        if token.type != "heading_open":
            continue
        title = "".join(child.content for child in inline.children or [])
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        heading = AnchorLink(title, f"{slug}-{slugs.count(slug)}" if slug in slugs else slug, int(token.tag[1]))
        slugs.append(slug)
        token.attrs["id"] = heading.id
        while parents[-1].level >= heading.level:
            parents.pop()
        parents[-1].children.append(heading)
        parents.append(heading)
    return parents[0].children


def on_page_content(_html: str, page: Page, files: Files, **_: Any) -> str:
    path = page.file.src_uri
    for token, attribute, url in local_links(path):
        target = resolve(path, url)
        file = files.src_uris.get(target) or files.src_uris[target + ".txt"]
        token.attrs[attribute] = file.url_relative_to(page.file) + "".join(url.partition("#")[1:])
    headings = add_anchors(tokens_of(path))
    page.toc = TableOfContents(headings)
    if headings and page.parent is None and path not in ("README.md", INDEX):  # the navigation gives it no title
        page.title = headings[0].title
    return MARKDOWN.renderer.render(tokens_of(path), MARKDOWN.options, {})
