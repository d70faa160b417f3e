import socket
import time
from pathlib import Path

from django.http import HttpResponse
from django.urls import path

# As with any code, a running process keeps the version that it has loaded.
ORIGIN = Path("/etc/hostname").read_text().strip() + " " + Path(__file__).resolve().parents[1].name


def page(request):
    return HttpResponse(ORIGIN)


def order(request):
    return HttpResponse(ORIGIN, status=200 if request.POST.get("item") else 400)


def slow(request):
    time.sleep(2)
    return HttpResponse(ORIGIN)


def drop(request):
    request.META["gunicorn.socket"].shutdown(socket.SHUT_RDWR)
    return HttpResponse()


def visitor(request):
    addresses = request.headers.get("X-Forwarded-For", "").replace(" ", "")
    return HttpResponse(f"{request.scheme}://{request.get_host()} from {addresses}")


urlpatterns = [
    path("", page),
    path("order", order),
    path("slow", slow),
    path("drop", drop),
    path("visitor", visitor),
    path("healthz", visitor),
]
