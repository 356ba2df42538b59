# Greets a room twice a second and prints the room's messages, with ~ before unreliable ones. Replies to "ping ..." with "pong
# ..." and leaves after "bye".
#
#	godot3-server --path sdk/godot -s example.gd HOST PORT ROOM TOKEN CA-FILE
extends SceneTree

var room = preload("res://trunkline.gd").new()

func _init():
	var a = Array(OS.get_cmdline_args())
	a = a.slice(a.size() - 5, a.size() - 1)
	room.certificate = X509Certificate.new()
	room.certificate.load(a[4])
	room.certificate_name = "localhost" # the name in the certificate of `trunkline dev`
	for name in ["connected", "message", "gap", "closed"]:
		room.connect(name, self, "on_" + name)
	get_root().add_child(room)
	room.open(a[0], int(a[1]), a[2], a[3])
	var timer = Timer.new()
	timer.connect("timeout", self, "greet")
	timer.wait_time = 0.5
	timer.autostart = true
	get_root().add_child(timer)

func greet():
	room.send("hello from Godot".to_utf8())
	room.send_unreliable("~hello from Godot".to_utf8())

func on_connected():
	print("connected")

func on_message(data, unreliable):
	var text = data.get_string_from_utf8()
	print("~" if unreliable else "", text)
	if text.begins_with("ping "):
		room.send(("pong " + text.substr(5)).to_utf8())
	if text == "bye":
		room.leave()

func on_gap():
	print("messages may be missing")

func on_closed(code):
	print("closed: ", code, " ", room.close_reason)
	quit()
