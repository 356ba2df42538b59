# A client for Trunkline rooms over UDP with DTLS, for Godot 3. It needs no plugin.
#
#	var room = preload("res://trunkline.gd").new()
#	add_child(room)
#	room.connect("message", self, "on_message")    # func on_message(data, unreliable)
#	room.app = APP_ID
#	room.open("edge.example.com", 7149, "lobby", token)
#	room.send("I take the key".to_utf8())          # arrives, once and in order
#	room.send_unreliable(position_bytes)           # may be lost
#
# The client reconnects automatically and resends unacknowledged messages. See docs/reference/protocols.md for the format.
extends Node

signal connected()                # also emitted after each reconnect
signal message(data, unreliable)  # a PoolByteArray, and whether it was sent as unreliable
signal gap()                      # messages may be missing, in either direction: reload the room
signal closed(code)               # see close_reason and docs/reference/close-codes.md. After 4002 and 4401, call open with a new token

enum State { IDLE, WAITING, HANDSHAKE, JOINING, CONNECTED, CLOSED }
enum { DATA = 2, CLOSE = 3, ACK = 4, REPEAT = 5, HEARTBEAT = 17, HEARTBEAT_ACK = 18, GO_AWAY = 19
	CONNECT = 23, CONNECTED = 24, GAP = 25, TOKEN = 26, LOST = 27 }

const MORE = 1
const CONT = 2
const UNRELIABLE = 4
const RESUMED = 8
const PART = 1150           # bytes of the stream in one datagram
const PACKETS = 50          # packets handled per frame, to keep the game responsive
const WINDOW = 65536        # maximum stream bytes in flight
const LARGEST = 32768       # maximum message size in bytes
const LARGEST_UNRELIABLE = 1000
const MOST_KEPT = 1000      # maximum unacknowledged messages
const SILENCE = 2000        # response timeout in milliseconds
const IDLE = 5000           # idle milliseconds before a heartbeat
const LEAVE_TIMEOUT = 5000  # milliseconds that leave waits for acknowledgements
const DIAL_TIMEOUT = 5000   # handshake timeout in milliseconds. A connection that outlasts it resets the backoff

var app = ""                # the app's ID, so that the node rejects the token of another app. With "", the token identifies the app
var token = ""              # may be replaced at any time. Another user's token discards the unacknowledged messages, and emits gap
var backend_version = ""    # the version that the room's backend must have, or "" for any version
var certificate = null      # an X509Certificate to trust, or null for the project's certificates
var certificate_name = ""   # the name in the certificate, if that is not the host
var validate = true         # whether to check the certificate
var state = State.IDLE
var close_reason = ""       # the explanation of the last close code
var send_error = ""         # the cause and remedy of the last failed send

var _host
var _port
var _room
var _id = Crypto.new().generate_random_bytes(16)
var _kept = []              # [number, frame] of messages that are not acknowledged
var _sender = ""            # the user whose messages are in _kept
var _queued = 0             # entries of _kept already copied to _out
var _last = 0
var _seen = 0
var _resumed = false
var _leaving = false
var _leave_by = 0           # the end of leave's wait for acknowledgements, or 0
var _pause = 0
var _retry = 0

# The connection.
var _dtls
var _began
var _heard
var _loose_sent
var _loose_seen
var _got                    # bytes of the node's stream that have arrived
var _in                     # an unfinished frame
var _whole                  # reassembly buffer for a fragmented message
var _owed                   # received datagrams that still need an acknowledgement
var _owed_since
var _acked                  # stream bytes acknowledged by the node
var _out                    # the outgoing stream, starting at _acked
var _next                   # positions in _out
var _sent
var _window
var _threshold
var _repair
var _equal
var _timeouts
var _due
var _since
var _trip = 0
var _variance = 0
var _timed_at
var _timed

# open connects to a room. If called after the closed signal, it reconnects and resends unacknowledged messages.
func open(host, port, room, new_token):
	_host = host
	_port = port
	_room = room
	token = new_token
	_leaving = false
	_leave_by = 0
	if room.to_utf8().size() > 64:
		_closed(4003, "room name exceeds 64 bytes; shorten the name")
	elif app != "" and (app.length() != 64 or app.to_lower().lstrip("0123456789abcdef") != ""):
		_closed(1008, "app ID must be 64 hex digits; check the property app")
	else:
		_down()
		if _set_sender():
			emit_signal("gap")

# send sends a message, now or when the client is connected. On failure it returns false and sets send_error.
func send(data):
	if state == State.CLOSED:
		return _reject_send("client is closed; see close_reason")
	if _leaving or _leave_by:
		return _reject_send("client is leaving; send before leave")
	if data.size() > LARGEST:
		return _reject_send("message exceeds %d bytes; split the message" % LARGEST)
	if _kept.size() >= MOST_KEPT:
		return _reject_send("send buffer is full; retry when unacknowledged() is below %d" % MOST_KEPT)
	_last += 1
	_kept.append([_last, _data(0, _last, data)])
	return true

# send_unreliable sends a message that may be lost. On failure it returns false and sets send_error.
func send_unreliable(data):
	if data.size() > LARGEST_UNRELIABLE:
		return _reject_send("unreliable message exceeds %d bytes; use send" % LARGEST_UNRELIABLE)
	if state != State.CONNECTED:
		return _reject_send("client is not connected; wait for the connected signal")
	_loose_sent += 1
	_dtls.put_packet(PoolByteArray([0]) + _data(UNRELIABLE, _loose_sent, data))
	return true

# unacknowledged returns how many messages the room has not acknowledged.
func unacknowledged():
	return _kept.size()

# leave waits up to 5 s for the room to acknowledge all messages, and ends the session. If some remain, it emits gap. The closed
# signal follows.
func leave():
	if not _kept or _leaving or state in [State.IDLE, State.CLOSED]:
		_leave_now()
	elif not _leave_by:
		_leave_by = OS.get_ticks_msec() + LEAVE_TIMEOUT

func _leave_now():
	var gives_up = _kept and not _leaving
	_leaving = true
	_leave_by = 0
	if gives_up:
		emit_signal("gap")
	if state == State.CONNECTED:
		var b = _buffer()
		b.put_u32(0)
		b.put_u64(0)
		b.put_u16(1000)
		_stream(_frame(CLOSE, 0, b.data_array))
	else:
		_closed(1000)

func _reject_send(error):
	send_error = error
	return false

func _process(_delta):
	var now = OS.get_ticks_msec()
	if _leave_by and state != State.CLOSED and (not _kept or now >= _leave_by):
		_leave_now()
	if state == State.WAITING and now >= _retry:
		_dial(now)
	if state == State.HANDSHAKE:
		_dtls.poll()
		if _dtls.get_status() == PacketPeerDTLS.STATUS_CONNECTED:
			_begin(now)
		elif _dtls.get_status() != PacketPeerDTLS.STATUS_HANDSHAKING or now - _began > DIAL_TIMEOUT:
			_down()
	for _i in range(PACKETS):
		if not _joined():
			break
		_dtls.poll() # reads one packet
		if _dtls.get_status() != PacketPeerDTLS.STATUS_CONNECTED:
			_down()
		elif _dtls.get_available_packet_count() == 0:
			break
		else:
			_receive(_dtls.get_packet(), now)
	if _joined():
		_work(now)

func _joined():
	return state == State.JOINING or state == State.CONNECTED

func _dial(now):
	var udp = PacketPeerUDP.new() # each connection needs a new socket
	var address = IP.resolve_hostname(_host)
	_dtls = PacketPeerDTLS.new()
	_began = now
	state = State.HANDSHAKE
	if udp.connect_to_host(address, _port) != OK or _dtls.connect_to_peer(udp, validate, certificate_name if certificate_name else _host, certificate) != OK:
		_down()

# _set_sender discards the messages of a previous user, and returns whether there were any.
func _set_sender():
	var user = _user_of(token)
	if not user: # the node rejects the token
		return false
	var discards = _sender and _sender != user and not _kept.empty()
	_sender = user
	if discards:
		_kept = []
		_queued = 0
	return discards

func _user_of(jwt):
	var parts = jwt.split(".")
	if parts.size() != 3:
		return ""
	var text = parts[1].replace("-", "+").replace("_", "/")
	var claims = JSON.parse(Marshalls.base64_to_utf8(text + "=".repeat(posmod(-text.length(), 4)))).result
	return str(claims.get("sub", claims.get("id", ""))) if claims is Dictionary else ""

func _begin(now):
	var discarded = _set_sender()
	state = State.JOINING
	_heard = now
	_since = now
	_loose_sent = 0
	_loose_seen = 0
	_got = 0
	_in = PoolByteArray()
	_whole = null
	_owed = 0
	_acked = 0
	_next = 0
	_sent = 0
	_window = 10 * PART
	_threshold = WINDOW
	_repair = 0
	_equal = 0
	_timeouts = 0
	_timed_at = 0
	_queued = 0
	_out = "TRK1".to_ascii() + PoolByteArray([1, 1, 0, 0, 0, 17])
	_due = now + _timeout()
	var b = _buffer()
	for i in range(32):
		b.put_u8(("0x" + app.substr(2 * i, 2)).hex_to_int() if app else 0)
	b.put_data(_id)
	b.put_u64(_first())
	b.put_u64(_seen)
	for text in [_room, token, "godot"] + ([backend_version] if backend_version else []):
		b.put_u16(text.to_utf8().size())
		b.put_data(text.to_utf8())
	_stream(_frame(CONNECT, RESUMED if _resumed else 0, b.data_array))
	if discarded:
		emit_signal("gap")

# _down closes the connection and schedules a reconnect, unless the client is leaving.
func _down():
	if _leaving:
		_closed(1000)
		return
	state = State.WAITING
	if _dtls:
		_dtls.disconnect_from_peer()
	_retry = OS.get_ticks_msec() + _pause / 2 + randi() % (_pause / 2 + 1)
	_pause = int(clamp(2 * _pause, 100, 5000))

# _closed handles a close code. "Elsewhere" is "now" here, because the client knows one host.
func _closed(code, reason = "Closed"):
	close_reason = reason
	var now = code in [1001, 1005, 1006, 1012, 4409]
	var never = code in [4000, 4002, 4003, 4401, 4403, 4404, 4405, 4406]
	var later = not now and not never and (code in [1011, 1013] or code >= 3000 and code < 3500 or code >= 4000 and code < 4500)
	if later:
		_pause = int(max(_pause, 200)) # half of the backoff is jitter
	if now or later:
		_down()
		return
	state = State.CLOSED
	if _dtls:
		_dtls.disconnect_from_peer()
	emit_signal("closed", code)

# ---------------------------------------------------------------- frames

func _buffer(data = PoolByteArray()):
	var b = StreamPeerBuffer.new()
	b.big_endian = true
	b.data_array = data
	return b

func _frame(type, flags, body):
	var b = _buffer()
	b.put_u32(2 + body.size())
	b.put_u8(type)
	b.put_u8(flags)
	return b.data_array + body

func _data(flags, number, data):
	var b = _buffer()
	b.put_u32(0)
	b.put_u64(number)
	return _frame(DATA, flags, b.data_array + data)

func _handle(type, flags, b):
	match type:
		DATA:
			b.get_u32()
			_message(flags, b.get_u64(), b)
		CLOSE:
			b.seek(b.get_position() + 12)
			_part(_next, 0) # acknowledges it
			var code = b.get_u16()
			_closed(code, b.get_utf8_string(b.get_available_bytes()))
		ACK, REPEAT, GAP, LOST:
			b.get_u32()
			_numbers(type, b.get_u64())
		HEARTBEAT:
			var answer = _buffer()
			answer.put_u64(b.get_u64())
			answer.put_u32(0)
			_stream(_frame(HEARTBEAT_ACK, 0, answer.data_array))
		GO_AWAY:
			_pause = 0
			_down()
		TOKEN:
			_stream(_frame(TOKEN, 0, PoolByteArray([0, 0, 0, 0]) + token.to_utf8()))
		CONNECTED:
			b.get_u64()
			_forget(b.get_u64(), _kept.size())
			var down = b.get_u64()
			if _resumed and down > _seen + 1:
				emit_signal("gap")
			_seen = max(down, 1) - 1
			_resumed = true
			state = State.CONNECTED
			emit_signal("connected")

func _first():
	return _kept[0][0] if _kept else _last + 1

func _numbers(type, number):
	match type:
		ACK:
			_forget(number + 1, _queued)
		REPEAT:
			if number < _first(): # a new connection begins with the first kept message
				_down()
			_queued = 0
			while _queued < _kept.size() and _kept[_queued][0] < number:
				_queued += 1
		GAP:
			_seen = max(number, 1) - 1
			emit_signal("gap")
		LOST:
			_forget(number, _queued)
			emit_signal("gap")

# _forget drops up to most kept messages before number. The node needs consecutive numbers on each connection.
func _forget(number, most):
	while most > 0 and _kept and _kept[0][0] < number:
		most -= 1
		_kept.pop_front()
		_queued = int(max(_queued - 1, 0))

func _message(flags, number, b):
	var size = b.get_u32() if flags & (MORE | CONT) == MORE else 0
	var data = b.get_data(b.get_size() - b.get_position())[1] if b.get_position() < b.get_size() else PoolByteArray()
	if flags & UNRELIABLE:
		if number > _loose_seen:
			_loose_seen = number
			emit_signal("message", data, true)
		return
	if size > 0:
		_whole = PoolByteArray()
	if flags & (MORE | CONT):
		_whole.append_array(data)
		data = _whole
	if flags & MORE or number <= _seen:
		return
	if number > _seen + 1:
		emit_signal("gap")
	_seen = number
	emit_signal("message", data, false)

# ---------------------------------------------------------------- the stream over datagrams

func _stream(bytes):
	if not _out:
		_since = OS.get_ticks_msec()
		_due = _since + _timeout()
	_out.append_array(bytes)

func _timeout():
	var t = max(_trip + 4 * _variance, 50) if _trip else 300
	return int(min(t * pow(2, min(_timeouts, 5)), 1000))

func _part(from, size):
	var b = _buffer()
	b.put_u8(1)
	b.put_u64(_got)
	b.put_u64(_acked + from)
	_dtls.put_packet(b.data_array + (_out.subarray(from, from + size - 1) if size else PoolByteArray()))
	_owed = 0

func _work(now):
	if state == State.CONNECTED and now - _began > DIAL_TIMEOUT:
		_pause = 0
	if _out and now - max(_heard, _since) > SILENCE:
		_down()
		return
	if not _out and now - _heard > IDLE:
		var b = _buffer()
		b.put_u64(0)
		b.put_u64(0)
		b.put_u32(0)
		_stream(_frame(HEARTBEAT, 0, b.data_array))
	while state == State.CONNECTED and _queued < _kept.size() and _out.size() < WINDOW:
		_stream(_kept[_queued][1])
		_queued += 1
	if _out and now >= _due:
		_timeouts += 1
		_lost(now)
	while _next < _out.size() and _next < _window:
		var size = int(min(_out.size() - _next, PART))
		_part(_next, size)
		_next += size
		if _next > _sent:
			_sent = _next
			if not _timed_at:
				_timed = _acked + _sent
				_timed_at = now
	if _owed and now - _owed_since >= 20:
		_part(_next, 0)

# _lost retransmits one datagram, starting at the first unacknowledged byte.
func _lost(now):
	if not _repair:
		_threshold = max(_window / 2, 2 * PART)
	_repair = _acked + _sent
	_window = PART
	_next = 0
	_equal = 0
	_timed_at = 0
	_due = now + _timeout()

func _receive(packet, now):
	_heard = now
	var b = _buffer(packet)
	var kind = b.get_u8()
	if kind == 0 and packet.size() >= 19 and packet[5] == DATA and packet[6] == UNRELIABLE:
		b.seek(7)
		_handle(DATA, UNRELIABLE, b)
	if kind != 1 or packet.size() < 17:
		return
	_acknowledged(b.get_u64(), packet.size() == 17, now)
	var offset = b.get_u64()
	if packet.size() == 17:
		return
	if not _owed:
		_owed_since = now
	_owed += 1
	if offset > _got or offset + packet.size() - 17 <= _got:
		_part(_next, 0) # the node retransmits the data after a gap
		return
	_in.append_array(packet.subarray(17 + _got - offset, -1))
	_got = offset + packet.size() - 17
	if _owed > 1:
		_part(_next, 0)
	_frames()

# _frames handles the whole frames in _in.
func _frames():
	var b = _buffer(_in)
	var used = 0
	if _in.size() >= 10 and _in[0] == ord("T"): # a frame begins with 0
		used = 10
	while _joined() and _in.size() - used >= 6:
		b.seek(used)
		var end = used + 4 + b.get_u32()
		if end > _in.size():
			break
		var type = b.get_u8()
		var flags = b.get_u8()
		_handle(type, flags, _buffer(_in.subarray(used + 6, end - 1)) if end > used + 6 else _buffer())
		used = end
	_in = _in.subarray(used, -1) if used < _in.size() else PoolByteArray()

func _acknowledged(ack, bare, now):
	var n = ack - _acked
	if n < 0 or n > _sent:
		return
	if n == 0:
		if bare and _out and not _repair:
			_equal += 1
			if _equal == 3:
				_lost(now)
		return
	if _timed_at and ack >= _timed:
		var t = now - _timed_at + 1
		_variance = (3 * _variance + abs(_trip - t)) / 4 if _trip else t / 2
		_trip = (7 * _trip + t) / 8 if _trip else t
		_timed_at = 0
	if _repair and ack >= _repair:
		_repair = 0
		_window = _threshold
	elif _repair or _out.size() >= _window:
		_window = int(min(_window + (n if _window < _threshold else PART * PART / _window + 1), WINDOW))
	_out = _out.subarray(n, -1) if n < _out.size() else PoolByteArray()
	_acked = ack
	_sent -= n
	_next = int(max(_next - n, 0))
	_equal = 0
	_timeouts = 0
	_due = now + _timeout()
