"""Answers that a node compresses with the dictionary that it showed. Landed's own nodes never do."""

from __future__ import annotations

from collections.abc import Callable

from landed.log.protocol.msgpack_reader import MalformedBodyError
from landed.shared.extras import import_optional, install_hint


def decompressor(dictionary: bytes) -> Callable[[bytes, int], bytes]:
    """Make what turns a body, and the length that its header promises, into the plain body.

    Raises:
        MalformedBodyError: the package for it is missing; and, of a body, that it is damaged.
    """
    zstandard = import_optional("zstandard")
    if zstandard is None:
        raise MalformedBodyError(f"it compresses its answers; {install_hint('zstandard')}")
    reader = zstandard.ZstdDecompressor(dict_data=zstandard.ZstdCompressionDict(dictionary))

    def plain(body: bytes, size: int) -> bytes:
        try:
            # A body that says its size is believed by the package, whatever it is told to allow.
            if zstandard.frame_content_size(body) not in (-1, size):
                raise MalformedBodyError("a compressed body of another size than announced")
            found: bytes = reader.decompress(body, max_output_size=size)
        except zstandard.ZstdError as error:
            raise MalformedBodyError(f"a compressed body: {error}") from None
        if len(found) != size:
            raise MalformedBodyError("a compressed body of another size than announced")
        return found

    return plain
