"""Decompression of responses. Landed's own servers never compress."""

from __future__ import annotations

from collections.abc import Callable

from landed.log.protocol.msgpack_reader import MalformedBodyError
from landed.shared.extras import import_optional, install_hint


def decompressor(dictionary: bytes) -> Callable[[bytes, int], bytes]:
    """Return a function that decompresses a body, given its declared uncompressed size.

    Raises:
        MalformedBodyError: ``zstandard`` is not installed. The returned function raises it for a
            corrupt body.
    """
    zstandard = import_optional("zstandard")
    if zstandard is None:
        raise MalformedBodyError(
            f"the server compresses its responses: {install_hint('zstandard')}"
        )
    reader = zstandard.ZstdDecompressor(dict_data=zstandard.ZstdCompressionDict(dictionary))

    def plain(body: bytes, size: int) -> bytes:
        try:
            # zstandard ignores max_output_size if the frame declares its own size.
            if zstandard.frame_content_size(body) not in (-1, size):
                raise MalformedBodyError("the decompressed size differs from the declared size")
            found: bytes = reader.decompress(body, max_output_size=size)
        except zstandard.ZstdError as error:
            raise MalformedBodyError(f"cannot decompress the body: {error}") from None
        if len(found) != size:
            raise MalformedBodyError("the decompressed size differs from the declared size")
        return found

    return plain
