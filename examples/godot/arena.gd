# A client for examples/arena. It logs in over HTTP, and plays over UDP with DTLS. arena.tscn connects the signals.
extends Node2D

const HOST = "127.0.0.1"
const APP = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736" # the app of `trunkline dev`

var game   # the backend's latest message
var target # null until the first click

func _ready():
	$Room.app = APP
	$Room.certificate = X509Certificate.new()
	$Room.certificate_name = "localhost" # the name in the certificate of `trunkline dev`
	var ca_file = OS.get_environment("ARENA_CA_FILE")
	if $Room.certificate.load(ca_file) != OK:
		show_status("load CA: cannot read '%s'; set ARENA_CA_FILE to the CA file of 'trunkline dev'" % ca_file)
		return
	log_in()

func log_in():
	var url = "http://%s:%d/%s/login/nickname" % [HOST, port_from_environment("ARENA_CLIENT_PORT", 8080), APP]
	$Login.request(url, ["Content-Type: application/json"], true, HTTPClient.METHOD_POST, to_json({"nickname": "Godot"}))

func on_login(result, status, _headers, body):
	if result != HTTPRequest.RESULT_SUCCESS:
		show_status("log in: no response from %s; start 'trunkline dev'" % HOST)
		yield(get_tree().create_timer(1), "timeout")
		log_in()
	elif status != 200:
		show_status("log in: " + body.get_string_from_utf8())
	else:
		show_status("Joining the arena.")
		var token = parse_json(body.get_string_from_utf8()).token
		$Room.open(HOST, port_from_environment("ARENA_UDP_PORT", 7149), "arena", token)

func on_connected():
	show_status("Connected over UDP. Click to steer.")

func on_message(data, _unreliable):
	game = parse_json(data.get_string_from_utf8())
	var destination = game.coin if target == null else target
	$Room.send_unreliable(("%d %d" % [max(0, destination.x), max(0, destination.y)]).to_utf8())
	update()

func on_closed(code):
	show_status("play: session closed with code %d; see docs/reference/close-codes.md" % code)

func _input(event):
	if event is InputEventMouse and event.button_mask:
		target = event.position

func _draw():
	if game == null:
		return
	var font = $Status.get_font("font")
	draw_circle(Vector2(game.coin.x, game.coin.y), 8, Color.gold)
	for player in game.players:
		var color = Color.from_hsv(player.hue / 360, 0.5, 1)
		var label = "%s: %d" % [player.name, player.score]
		draw_circle(Vector2(player.x, player.y), 16, color)
		draw_string(font, Vector2(player.x - font.get_string_size(label).x / 2, player.y - 22).floor(), label, color)

func show_status(text):
	$Status.text = text
	print(text)

func port_from_environment(variable, default):
	return int(OS.get_environment(variable)) if OS.has_environment(variable) else default
