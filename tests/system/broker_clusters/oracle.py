"""Compares what the application committed with what its handler did. It uses nothing of Landed."""

KEYS = 6
TABLES = """
CREATE TABLE sent (key text, n int);
CREATE TABLE handled (position serial, key text, n int);
CREATE TABLE pages (summary text);
"""
DEFECTS = ("lost", "repeated", "reordered", "uncommitted")


def find_defects(sent: set[int], handled: list[tuple[str, int]]) -> dict[str, list[int]]:
    """Return the numbers of the messages that have each defect.

    Args:
        sent: The numbers of the committed messages, which were sent in ascending order.
        handled: The key and the number of each message, in the order of handling.
    """
    seen, newest, repeated, reordered = set(), {}, [], []
    for key, n in handled:
        if n in seen:
            repeated.append(n)
        elif n < newest.get(key, n):
            reordered.append(n)
        else:
            newest[key] = n
        seen.add(n)
    return dict(zip(DEFECTS, ([*sent - seen], repeated, reordered, [*seen - sent]), strict=True))
