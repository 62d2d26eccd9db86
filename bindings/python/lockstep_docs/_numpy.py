"""Converts NumPy's arrays and scalars. Their tolist() alone turns times into bare integers."""

from typing import Any


def _datetime(value: Any) -> Any:
    if value != value:  # NaT
        return None
    # NumPy returns an int for a year that datetime lacks, and a conversion to a finer unit may overflow silently.
    is_fine = value.dtype.name.endswith(("ns]", "ps]", "fs]", "as]"))
    moment = value.astype("datetime64[ms]").item() if is_fine or not isinstance(value.item(), int) else None
    if moment is None or isinstance(moment, int):
        raise ValueError(f"the datetime64 {value} is outside of the years 1 to 9999")
    return moment


def from_numpy(value: Any) -> Any:
    """The result may hold further values of NumPy."""
    dtype = value.dtype
    if dtype.kind == "m":
        raise TypeError("cannot store a timedelta64, because BSON has no durations; divide it by numpy.timedelta64(1, 's')")
    if dtype.char in "gG":
        raise TypeError(f"cannot store a {dtype.name} without losing digits; convert it with astype(float)")
    if dtype.kind != "M" and not dtype.names:
        return value.tolist()
    if value.ndim:
        return list(value)
    return [value[name] for name in dtype.names] if dtype.names else _datetime(value)
