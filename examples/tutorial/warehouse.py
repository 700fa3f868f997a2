"""A warehouse that loses the first response to every write.    python warehouse.py"""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer

seen: set[str] = set()


class Warehouse(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        key = self.headers["Idempotency-Key"]
        if self.path == "/shipments" and key in seen:  # only this path deduplicates
            print("duplicate", self.path, body, flush=True)
            self.send_response_only(204)
            self.end_headers()
        else:
            seen.add(key)
            print("EXECUTED ", self.path, body, "(response lost)", flush=True)


server = HTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8001"))), Warehouse)
print("listening on port", server.server_port, flush=True)
server.serve_forever()
