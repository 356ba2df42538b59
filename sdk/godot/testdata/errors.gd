# Prints the client's errors for invalid input, one per line.
extends SceneTree

func _init():
	var room = preload("res://trunkline.gd").new()
	var large = PoolByteArray()
	large.resize(room.LARGEST + 1)
	print(room.send(large), " ", room.send_error)
	print(room.send_unreliable(large), " ", room.send_error)
	while room.send("hello".to_utf8()):
		pass
	print(room.send_error)
	room.open("localhost", 7149, "x".repeat(65), "token")
	print(room.close_reason)
	room.app = "my-game"
	room.open("localhost", 7149, "lobby", "token")
	print(room.close_reason)
	room.free()
	quit()
