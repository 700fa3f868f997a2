"""The HTTP gateway through which devices and web pages send the events that they saved offline.

``gateway.py`` handles a request for every framework. The JavaScript client is in ``static``, and its entry
point is queue.js.
"""
