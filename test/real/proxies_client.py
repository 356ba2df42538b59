"""Does what proxies_client.mjs does, with the library websockets. The arguments are the node's URL, the app and the room."""
import asyncio
import json
import sys
import urllib.parse
import urllib.request

import websockets

node, app, room = sys.argv[1:]
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def fetch(path, body=None):
    with opener.open(node + path, body) as response:
        return json.load(response)


async def send(socket, number):
    while socket.open:
        await socket.send(str(number))
        await asyncio.sleep(0.1)  # the client's rate of messages


async def receive(socket):
    async for reply in socket:
        print(reply, flush=True)


async def play():
    connections = 0
    while True:
        try:
            token = fetch(f"/{app}/login/anonymous", b"{}")["token"]
            at = fetch("/discovery/v2/ping")[0]
            url = f"wss://{at['host']}:{at['port']}{at['path']}/agent/{urllib.parse.quote(room, safe='')}?token={token}"
            async with websockets.connect(url, ping_interval=0.5) as socket:
                connections += 1
                await asyncio.gather(send(socket, connections), receive(socket))
        except (OSError, IndexError, websockets.WebSocketException) as error:
            print(type(error).__name__, file=sys.stderr)
        await asyncio.sleep(0.2)  # the client's backoff


asyncio.run(play())
