// Package real puts software that this project did not write on both sides of a node: proxies in front of it, WebSocket
// libraries and a browser as its clients, and unchanged servers behind the agent. package.json pins the npm packages, and
// make/tools.mk pins Jupyter. The other programs come from Debian. Each test stops the processes that it starts.
package real
