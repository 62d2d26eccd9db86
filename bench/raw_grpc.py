"""etcd's gRPC calls through curl, for requests so large that JSON would cost more than they do."""

import os
import subprocess

# Field numbers of kv/proto/rpc.proto.
SUCCESS, RANGE_OP, PUT_OP = 2, 1, 2
OK = "grpc-status: 0"


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    return varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value


def put_op(key: bytes, value: bytes, lease: int = 0) -> bytes:
    """A TxnRequest is any number of these."""
    return field(SUCCESS, field(PUT_OP, field(1, key) + field(2, value) + field(3, lease)))


def grpc_call(address: str, method: str, message: bytes) -> str:
    """Returns the headers and trailers, and drops the response."""
    return subprocess.check_output(
        ["curl", "-sS", "--noproxy", "*", "--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "te: trailers",
         "--data-binary", "@-", "-D", "-", "-o", os.devnull, f"http://{address}/etcdserverpb.{method}"],
        input=b"\0" + len(message).to_bytes(4, "big") + message).decode()
