import hashlib
import socket
import time
from pathlib import Path

from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

# As with any code, a running process keeps the version that it has loaded.
VERSION = Path(__file__).resolve().parents[1].name
ORIGIN = Path("/etc/hostname").read_text().strip() + " " + VERSION


def page(request):
    return HttpResponse(ORIGIN)


def order(request):
    return HttpResponse(ORIGIN, status=200 if request.POST.get("item") else 400)


def order_with_payment(request):
    time.sleep(0.2)
    return order(request)


def slow(request):
    time.sleep(2)
    return HttpResponse(ORIGIN)


def drop(request):
    request.META["gunicorn.socket"].shutdown(socket.SHUT_RDWR)
    return HttpResponse()


def visitor(request):
    addresses = request.headers.get("X-Forwarded-For", "").replace(" ", "")
    return HttpResponse(f"{request.scheme}://{request.get_host()} from {addresses}")


def export(request):
    # Rails ends a streamed response to an HTTP/1.0 request after the first batch.
    batches = 1 if request.META["SERVER_PROTOCOL"] == "HTTP/1.0" else 20
    return StreamingHttpResponse("row\n" * 50 for _ in range(batches))


def broken_export(request):
    def batches():
        yield "row\n" * 50_000
        raise RuntimeError("the export breaks off")

    return StreamingHttpResponse(batches())


@csrf_exempt
def upload(request):
    return HttpResponse(hashlib.sha256(request.read()).hexdigest())


urlpatterns = [
    path("", page),
    path("order", order),
    path("order/pay", order_with_payment),
    path("slow", slow),
    path("drop", drop),
    path("export", export),
    path("broken-export", broken_export),
    path("upload", upload),
    path(f"assets/shop-{VERSION}.css", page),
    path("visitor", visitor),
    path("healthz", visitor),
]
