# Prints how many messages the client keeps as its token changes.
extends SceneTree

func _token(claims):
	return "e30.%s.c2ln" % Marshalls.utf8_to_base64(to_json(claims)).replace("+", "-").replace("/", "_").rstrip("=")

func _on_gap():
	print("gap")

func _init():
	var room = preload("res://trunkline.gd").new()
	room.connect("gap", self, "_on_gap")
	for token in [_token({"id": "Änn ?>"}), "", _token({"sub": "Änn ?>", "data": {"id": "x"}}), _token({"sub": "bob"})]:
		room.open("localhost", 7149, "lobby", token)
		room.send("hello".to_utf8())
		print(room.unacknowledged())
	room.token = _token({"sub": "eve"})
	room._begin(0)
	print(room.unacknowledged())
	room.free()
	quit()
