"""Appends each frame on eth0 to a file, after its length in four bytes: capture.py FILE."""
import socket
import sys

ALL_PROTOCOLS = 3

frames = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
frames.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
frames.bind(("eth0", 0))
with open(sys.argv[1], "wb", buffering=0) as file:
    while True:
        frame = frames.recv(1 << 17)
        file.write(len(frame).to_bytes(4, "big") + frame)
