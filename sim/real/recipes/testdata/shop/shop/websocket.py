import base64
import hashlib
import socket

from django.http import HttpResponse


def middleware(get_response):
    """Serves /echo before the redirect to HTTPS, which does not know Traefik's scheme "wss"."""
    return lambda request: echo(request) if request.path == "/echo" else get_response(request)


def echo(request):
    """Opens a WebSocket (RFC 6455), and returns its first message, of up to 125 bytes."""
    upgrade = [request.headers.get(name, "").lower() for name in ("Connection", "Upgrade")]
    if upgrade != ["upgrade", "websocket"] or request.META["SERVER_PROTOCOL"] != "HTTP/1.1":
        return HttpResponse(status=426)
    key = request.headers["Sec-WebSocket-Key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
    client = request.META["gunicorn.socket"]
    client.sendall(
        b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        b"Sec-WebSocket-Accept: %s\r\n\r\n" % base64.b64encode(hashlib.sha1(key.encode()).digest())
    )
    kind, length, *mask = client.recv(6, socket.MSG_WAITALL)
    masked = client.recv(length & 0x7F, socket.MSG_WAITALL)
    client.sendall(bytes([kind, len(masked)] + [b ^ mask[i % 4] for i, b in enumerate(masked)]))
    client.shutdown(socket.SHUT_RDWR)
    return HttpResponse()
