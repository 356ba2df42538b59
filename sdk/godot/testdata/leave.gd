# Leaves while the node fails, then prints the state and the codes of the closed signal.
extends SceneTree

var room = preload("res://trunkline.gd").new()

func _init():
	room.connect("closed", self, "on_closed")
	room._room = "lobby"
	room._began = 0
	room._dtls = PacketPeerDTLS.new()
	room._begin(0)
	room.state = room.State.CONNECTED
	room.leave()
	room._work(room.SILENCE + 1 + OS.get_ticks_msec())
	print("closed" if room.state == room.State.CLOSED else "connects again")
	room.free()
	quit()

func on_closed(code):
	print("code ", code)
