"""Like deflate_peer.mjs, with the default compression of websockets."""
import asyncio
import os
import sys

import websockets


async def echo(socket):
    async for message in socket:
        await socket.send(message)


async def server(host):
    async with websockets.serve(echo, host, 13000, max_size=None):
        print("listening", flush=True)
        await asyncio.Future()


async def client(url):
    async with websockets.connect(url, max_size=None, subprotocols=["echo"]) as socket:
        assert getattr(socket, "protocol", socket).extensions, "no compression"
        for message in ["", "é" * 900, "é" * 900, "abc" * (1 << 20), os.urandom(100_000)]:
            await socket.send(message)
            assert await socket.recv() == message


asyncio.run({"server": server, "client": client}[sys.argv[1]](sys.argv[2]))
