"""Reads clang's coverage mapping and raw profiles (https://llvm.org/docs/CoverageMappingFormat.html, InstrProfileFormat.html).

llvm-cov takes longer to evaluate one profile than the simulator takes to make it, and a campaign has thousands.
"""

import enum
import hashlib
import os
import struct
import zlib
from collections.abc import Iterator
from typing import NamedTuple

import numpy

MAPPING_VERSION = 6
PROFILE_VERSION = 10

Position = tuple[int, int]  # line and column, from 1
Sum = dict[int, int]  # a count: the factor of each of the function's counters
FunctionId = tuple[int, int]  # the hashes of its name and of its structure


class Refusal(Exception):
    """The measurement cannot go on. The text names the cause and the way out."""


class Kind(enum.Enum):
    CODE = 0
    MACRO = 1
    SKIPPED = 2
    GAP = 3  # the text between two statements
    CONDITION = 4


class Region(NamedTuple):
    kind: Kind
    start: Position
    end: Position
    runs: Sum  # for a condition, how often it was true
    falses: Sum
    expansion: int  # for a macro, its index in Function.regions


class Function(NamedTuple):
    id: FunctionId
    path: str
    regions: list[list[Region]]  # of its own text, and then of each macro expansion


class _Reader:
    def __init__(self, data: bytes) -> None:
        self._bytes = iter(data)

    def number(self) -> int:
        """Reads a LEB128."""
        value = shift = 0
        while (byte := next(self._bytes)) & 0x80:
            value |= (byte & 0x7f) << shift
            shift += 7
        return value | byte << shift

    def take(self, size: int) -> bytes:
        return bytes(next(self._bytes) for _ in range(size))


def add(left: Sum, right: Sum, sign: int) -> Sum:
    total = dict(left)
    for counter, factor in right.items():
        total[counter] = total.get(counter, 0) + sign * factor
    return {counter: factor for counter, factor in total.items() if factor}


def _sections(elf: bytes, name: bytes) -> Iterator[bytes]:
    table, count, names_index = struct.unpack_from("<Q12xHH", elf, 0x28)
    header = struct.Struct("<I20xQQI20x")
    # A file with very many sections has these two numbers in its first section header.
    _, _, large_count, large_index = header.unpack_from(elf, table)
    headers = list(header.iter_unpack(elf[table:table + header.size * (count or large_count)]))
    names = headers[large_index or names_index][1]
    return (elf[offset:offset + size] for at, offset, size, _ in headers if elf.startswith(name + b"\0", names + at))


def _paths(section: bytes, build: str) -> tuple[bytes, list[str]]:
    """Returns the file names of one unit, and the hash by which its functions refer to them."""
    _, size, _, version = struct.unpack_from("<4I", section)
    if version != MAPPING_VERSION:
        raise Refusal(f"the coverage mapping has version {version}, not {MAPPING_VERSION}; build with clang 22")
    encoded = section[16:16 + size]
    reader = _Reader(encoded)
    count, _, compressed_size = reader.number(), reader.number(), reader.number()
    if compressed_size:
        reader = _Reader(zlib.decompress(reader.take(compressed_size)))
    paths = [os.path.normpath(os.path.join(build, reader.take(reader.number()).decode())) for _ in range(count)]
    return hashlib.md5(encoded).digest()[:8], paths


def _function(function_id: FunctionId, reader: _Reader, paths: list[str]) -> Function:
    files = [reader.number() for _ in range(reader.number())]
    operands = [(reader.number(), reader.number()) for _ in range(reader.number())]
    sums: dict[int, Sum] = {0: {}}

    def sum_of(code: int) -> Sum:
        if code not in sums:
            index, tag = divmod(code, 4)
            sums[code] = {index: 1} if tag == 1 else add(sum_of(operands[index][0]), sum_of(operands[index][1]), -1 if tag == 2 else 1)
        return sums[code]

    def regions() -> Iterator[Region]:
        line = 0
        for _ in range(reader.number()):
            code = reader.number()
            kind = Kind.CODE if code & 3 else Kind.MACRO if code & 4 else Kind(code >> 3)
            runs, falses = (reader.number(), reader.number()) if kind == Kind.CONDITION else (code if code & 3 else 0, 0)
            line += reader.number()
            column, lines = reader.number(), reader.number()
            is_gap, end_column = divmod(reader.number(), 1 << 31)
            yield Region(Kind.GAP if is_gap else kind, (line, column), (line + lines, end_column), sum_of(runs), sum_of(falses), code >> 3)

    return Function(function_id, paths[files[0]], [list(regions()) for _ in files])


def read_functions(objects: list[str], build: str) -> Iterator[Function]:
    """Yields each function of these object files once. `build` is where the compiler ran."""
    record = struct.Struct("<QIQ8s")
    seen = set()
    # A unit that does not call an inline function has a record without counters for it, which must not hide the real one.
    uncalled = {}
    for path in objects:
        with open(path, "rb") as file:
            elf = file.read()
        paths = dict(_paths(section, build) for section in _sections(elf, b"__llvm_covmap"))
        for section in _sections(elf, b"__llvm_covfun"):
            name, _, structure, unit = record.unpack_from(section)
            if (name, structure) in seen:
                continue
            function = _function((name, structure), _Reader(section[record.size:]), paths[unit])
            if any(region.runs for region in function.regions[0]):
                seen.add(function.id)
                yield function
            else:
                uncalled[name] = function
    called = {name for name, _ in seen}
    yield from (function for name, function in uncalled.items() if name not in called)


class Profile:
    """The counters of one run."""

    _RECORD = struct.Struct("<QQq40x")

    def __init__(self, data: bytes) -> None:
        _, version, ids_size, functions, padding, counters, _, _, _, _, self._distance = struct.unpack_from("<10Qq", data)
        if version & 0xffffffff != PROFILE_VERSION:
            raise Refusal(f"the profile has version {version & 0xffffffff}, not {PROFILE_VERSION}; build with clang 22")
        start = 128 + ids_size
        self._records = memoryview(data)[start:start + functions * self._RECORD.size]
        self.counters = numpy.frombuffer(data, "<i8", counters, start + len(self._records) + padding)

    def first_counters(self) -> dict[FunctionId, int]:
        """Says where each function's counters begin. That is the same in all runs of a program."""
        return {(name, structure): (offset + position * self._RECORD.size - self._distance) // 8
                for position, (name, structure, offset) in enumerate(self._RECORD.iter_unpack(self._records))}
