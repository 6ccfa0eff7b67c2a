#!/usr/bin/env python3
"""An example for the connector API: private IRC messages become conversations.

It exits when the IRC connection ends, so run it under a service manager. IRC has no message ids or
history, so messages sent while the bridge is down are lost.
"""

import argparse
import base64
import hmac
import itertools
import json
import queue
import re
import socket
import sys
import textwrap
import threading
import time
import uuid
from collections import deque
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--irc", required=True, metavar="HOST:PORT")
parser.add_argument("--nick", default="support")
parser.add_argument("--listen", default="127.0.0.1:4790", metavar="HOST:PORT")
parser.add_argument("--name", default="irc", help="the [[connector]] name")
parser.add_argument("--secret-file", required=True, type=Path)
parser.add_argument("nodes", nargs="+", metavar="URL", help="the API of each node")
args = parser.parse_args()

SECRET: str = args.secret_file.read_text().strip()
KEY = base64.b64decode(SECRET[6:]) if SECRET.startswith("whsec_") else SECRET.encode()
REQUEST_BYTES = 48 << 20
# An IRC line has 512 bytes, and a character up to four.
LINE_CHARACTERS = 90


def address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    return host, int(port)


irc = socket.create_connection(address(args.irc))
inbound: queue.Queue[dict[str, str]] = queue.Queue(10_000)
sent_ids: deque[str] = deque(maxlen=10_000)


def send_line(line: str) -> None:
    irc.sendall(f"{line}\r\n".encode())


def submit(message: dict[str, str]) -> None:
    """Tries the nodes in turn, always with the same id, until one has committed the message."""
    headers = {"Authorization": f"Bearer {SECRET}", "Content-Type": "application/json"}
    for node in itertools.cycle(args.nodes):
        url = f"{node}/connectors/{args.name}/messages"
        try:
            urlopen(Request(url, json.dumps(message).encode(), headers), timeout=35).close()
            return
        except (OSError, HTTPException) as error:
            print(f"{url}: {error}", file=sys.stderr)
            if isinstance(error, HTTPError) and error.code in (400, 413):
                return
        time.sleep(0.5)


def forward_inbound() -> None:
    while True:
        submit(inbound.get())


class Outbound(BaseHTTPRequestHandler):
    """Receives the agents' replies."""

    timeout = 15

    def do_POST(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        fits = 0 <= length <= REQUEST_BYTES
        self.send_response(self.deliver(self.rfile.read(length)) if fits else 413)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def is_signed(self, body: bytes) -> bool:
        timestamp = self.headers.get("webhook-timestamp", "0")
        signed = f"{self.headers['webhook-id']}.{timestamp}.".encode() + body
        expected = b"v1," + base64.b64encode(hmac.digest(KEY, signed, "sha256"))
        is_valid = hmac.compare_digest(expected, self.headers.get("webhook-signature", "").encode())
        return is_valid and abs(time.time() - int(timestamp)) <= 300

    def deliver(self, body: bytes) -> int:
        if not self.is_signed(body):
            return 401
        message = json.loads(body)
        if message["type"] != "message" or message["id"] in sent_ids:
            return 200
        if message["attachments"] or not re.fullmatch(r"[\w\[\]\\`^{|}-]+", message["to"]):
            return 422
        for paragraph in message["text"].splitlines():
            for line in textwrap.wrap(paragraph, LINE_CHARACTERS):
                send_line(f"PRIVMSG {message['to']} :{line}")
        sent_ids.append(message["id"])
        return 200


send_line(f"NICK {args.nick}")
send_line(f"USER {args.nick} 0 * :Strowger")
threading.Thread(target=forward_inbound, daemon=True).start()
for received in irc.makefile(encoding="utf-8", errors="replace"):
    if received.startswith("PING "):
        send_line(f"PONG {received[5:].strip()}")
    elif re.match(r":\S+ 001 ", received):
        server = HTTPServer(address(args.listen), Outbound)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    elif match := re.match(r":([^!\s]+)!\S+ PRIVMSG [^#&]\S* :?(.+)", received):
        inbound.put({"id": str(uuid.uuid4()), "from": match[1], "text": match[2]})
sys.exit("the IRC server closed the connection")
