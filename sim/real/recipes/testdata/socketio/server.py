"""A Socket.IO server on port 80 that responds to the event "name" with its first argument."""
import sys

import socketio
from aiohttp import web

server = socketio.AsyncServer()


async def name(_session: str) -> str:
    return sys.argv[1]


async def health(_request: web.Request) -> web.Response:
    return web.Response()


server.on("name", name)
app = web.Application()
app.router.add_get("/healthz", health)
server.attach(app)
web.run_app(app, port=80)
