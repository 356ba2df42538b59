// Prints each event of the stream at a URL, and "open" for each connection.

import { EventSource } from "undici";

const source = new EventSource(process.argv[2]);
source.onopen = () => console.log("open");
source.onmessage = (event) => console.log(event.data);
process.stdin.resume();
