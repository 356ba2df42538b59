// A client without an SDK, for Node and for browsers. proxies_client.py does the same in Python.

/**
 * Logs in, connects to the address that the node advertises, and sends the connection's number again and again. It starts over
 * after any failure.
 * @param {typeof WebSocket} Socket
 * @param {string} node the node's URL, with its prefix
 * @param {string} app
 * @param {string} room
 * @param {(reply: string) => void} report receives each reply
 */
export async function play(Socket, node, app, room, report) {
  // The pause is the client's backoff.
  for (let connections = 0; ; await new Promise((resolve) => setTimeout(resolve, 200))) {
    try {
      const login = await fetch(`${node}/${app}/login/anonymous`, { method: "POST", body: "{}" });
      const { token } = await login.json();
      if (!login.ok) continue;
      const [{ host, port, path }] = await (await fetch(`${node}/discovery/v2/ping`)).json();
      const socket = new Socket(`wss://${host}:${port}${path}/agent/${encodeURIComponent(room)}?token=${token}`);
      let timer;
      socket.onopen = () => {
        const number = String(++connections);
        timer = setInterval(() => socket.send(number), 100);
      };
      socket.onmessage = ({ data }) => report(data);
      await new Promise((resolve) => socket.onclose = socket.onerror = resolve);
      clearInterval(timer);
    } catch {
      // The proxy's error page is not JSON.
    }
  }
}
