# A dedicated server with one world, which knows nothing of rooms.
extends SceneTree

func _initialize():
	var peer = WebSocketServer.new()
	peer.bind_ip = "127.0.0.1"
	if peer.listen(int(OS.get_environment("PORT")), [], true) != OK:
		quit(1)
		return
	network_peer = peer
	root.add_child(preload("world.gd").new())
