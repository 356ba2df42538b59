"""A server of the library websockets that passes each edit to the other clients. It chooses the second of their subprotocols."""
import asyncio
import os

import websockets

clients = set()


async def relay(socket):
    clients.add(socket)
    try:
        async for text in socket:
            websockets.broadcast(clients - {socket}, text)
    finally:
        clients.remove(socket)


async def serve():
    async with websockets.serve(relay, os.environ["HOST"], int(os.environ["PORT"]), subprotocols=["edits.v2"]):
        print("listening", flush=True)
        await asyncio.Future()


asyncio.run(serve())
