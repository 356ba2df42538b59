# The node that the server and its clients share through the engine's remote procedure calls.
extends Node

var players = []

func _init():
	name = "World"

master func enter(player):
	players.append(player)
	rpc("show", {"pid": OS.get_process_id(), "players": players})

puppet func show(world):
	print(to_json(world))
