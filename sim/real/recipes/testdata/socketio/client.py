"""Connects to Socket.IO as a browser does: client.py URL COUNT [proxied].

It prints a line for each connection, with the server's name and the transport, or with the error.
With "proxied", it acts as a proxy, and each connection belongs to another visitor.
"""
import asyncio
import sys

import aiohttp
import socketio


async def visit(url: str, headers: dict[str, str]) -> str:
    # Unlike a browser, aiohttp by default ignores the cookies of an IP address.
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as session:
        client = socketio.AsyncClient(http_session=session, reconnection=False, request_timeout=20)
        try:
            await client.connect(url, headers=headers, wait_timeout=20)
            return f"{await client.call('name', timeout=20)} {client.transport()}"
        except socketio.exceptions.SocketIOError as error:
            return f"failed: {error!r}"
        finally:
            await client.disconnect()


async def main(url: str, count: str, proxied: str = "") -> None:
    headers = [{"X-Forwarded-For": f"198.51.100.{n}"} if proxied else {} for n in range(int(count))]
    print(*await asyncio.gather(*(visit(url, h) for h in headers)), sep="\n")


asyncio.run(main(*sys.argv[1:]))
