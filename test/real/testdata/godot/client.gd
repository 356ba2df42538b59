# Enters the world at URL as PLAYER, and exits when the connection ends.
extends SceneTree

var world = preload("world.gd").new()

func _initialize():
	connect("connected_to_server", self, "on_connected")
	connect("connection_failed", self, "quit")
	connect("server_disconnected", self, "quit")
	var peer = WebSocketClient.new()
	if peer.connect_to_url(OS.get_environment("URL"), [], true) != OK:
		quit(1)
		return
	network_peer = peer
	root.add_child(world)

func on_connected():
	world.rpc_id(1, "enter", OS.get_environment("PLAYER"))
