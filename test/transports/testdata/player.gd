# Drives the Godot client for the test. program_test.go describes its arguments, commands and events.
extends SceneTree

class Client extends "res://trunkline.gd":
	var ports
	var at = -1

	# Each connection goes to the next node, as with a name that has several addresses.
	func _dial(now):
		at = (at + 1) % ports.size()
		_port = int(ports[at])
		._dial(now)

var room = Client.new()
var commands = StreamPeerTCP.new() # GDScript cannot read the standard input
var begun = ""                     # the first part of a command

func _init():
	var a = Array(OS.get_cmdline_args())
	a = a.slice(a.find("-s") + 2, a.size() - 1)
	room.ports = a.slice(3, a.size() - 1)
	room.certificate = X509Certificate.new()
	room.certificate.load(OS.get_environment("SSL_CERT_FILE"))
	room.certificate_name = "localhost"
	room.app = OS.get_environment("APP")
	room.backend_version = OS.get_environment("BACKEND_VERSION")
	for name in ["connected", "message", "gap", "closed"]:
		room.connect(name, self, "on_" + name)
	get_root().add_child(room)
	room.open("127.0.0.1", 0, a[1], a[2])
	commands.connect_to_host("127.0.0.1", int(a[0]))
	connect("idle_frame", self, "listen")

func listen():
	var size = commands.get_available_bytes()
	if size > 0:
		var lines = (begun + commands.get_string(size)).split("\n")
		begun = lines[-1]
		for i in range(lines.size() - 1):
			obey(lines[i].split(" "))

func obey(command):
	if command[0] == "leave":
		while room.unacknowledged():
			yield(self, "idle_frame")
		room.leave()
		return
	var data = Marshalls.base64_to_raw(command[1])
	if command[0] == "loose":
		room.send_unreliable(data)
	elif not room.send(data):
		print("lost")

func on_connected():
	print("connected ", room.at)

func on_message(data, _unreliable):
	print("message ", Marshalls.raw_to_base64(data))

func on_gap():
	print("gap")

func on_closed(code):
	print("closed ", code, " ", room.close_reason)
	quit()
