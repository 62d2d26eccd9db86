"""Converts between Decimal and IEEE 754 decimal128 with a binary coefficient, which BSON uses."""

import decimal
from decimal import Decimal

_EXACT = decimal.Context(prec=34, Emin=-6143, Emax=6144, clamp=1, traps=[decimal.Inexact])
_BIAS = 6176
_COEFFICIENT_BITS = 113
# The five bits after the sign.
_INFINITY, _NAN = 0b11110, 0b11111


def encode(number: Decimal) -> bytes:
    if number.is_finite():
        try:
            _, digits, exponent = _EXACT.create_decimal(number).as_tuple()
        except decimal.Inexact:
            raise ValueError("a Decimal has at most 34 digits and an exponent from -6176 to 6144; round it") from None
        bits = (int(exponent) + _BIAS) << _COEFFICIENT_BITS | int("".join(map(str, digits)))
    else:
        bits = (_NAN if number.is_nan() else _INFINITY) << 122
    return (number.is_signed() << 127 | bits).to_bytes(16, "little")


def decode(data: bytes) -> Decimal:
    """The store refuses non-canonical encodings, so they need no case here."""
    bits = int.from_bytes(data, "little")
    sign = "-" if bits >> 127 else ""
    if special := {_INFINITY: "Infinity", _NAN: "NaN"}.get(bits >> 122 & 0b11111):
        return Decimal(sign + special)
    return Decimal(f"{sign}{bits % (1 << _COEFFICIENT_BITS)}E{(bits >> _COEFFICIENT_BITS & 0x3FFF) - _BIAS}")
