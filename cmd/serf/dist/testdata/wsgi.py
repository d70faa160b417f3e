"""An application with a connection pool. Each response has the address of its database.

A POST writes to the database. A request for /slow creates /tmp/slow, and lasts until that file is
deleted.
"""
import os
import pathlib
import queue
import time
from collections.abc import Iterable
from wsgiref.types import StartResponse, WSGIEnvironment

import psycopg2

pool: queue.SimpleQueue[psycopg2.extensions.connection] = queue.SimpleQueue()


def application(request: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    if request["PATH_INFO"] == "/slow":
        slow = pathlib.Path("/tmp/slow")
        slow.touch()
        while slow.exists():
            time.sleep(0.05)
    try:
        connection = pool.get_nowait()
    except queue.Empty:
        connection = psycopg2.connect(os.environ["DATABASE_URL"])
    with connection, connection.cursor() as cursor:
        if request["REQUEST_METHOD"] == "POST":
            cursor.execute("insert into orders default values")
        cursor.execute("select host(inet_server_addr())")
        address = cursor.fetchall()[0][0]
    pool.put(connection)  # unless it has failed
    start_response("200 OK", [])
    return [address.encode()]
