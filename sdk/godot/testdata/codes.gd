# Prints the reconnect policy for each close code. test/node compares the output with the Go table.
extends SceneTree

func _init():
	var room = preload("res://trunkline.gd").new()
	var answers = PoolStringArray()
	for code in range(65536):
		room._pause = 0
		room._closed(code)
		answers.append("never" if room.state == room.State.CLOSED else "now" if room._pause == 100 else "later")
	print(answers.join("\n"))
	room.free()
	quit()
