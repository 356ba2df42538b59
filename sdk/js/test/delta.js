// What the tests of the real-time codec share.

import { Writer } from "../rooms/shared/realtime/bytes.js";

export const encode = (codec, before, after) => {
  const writer = new Writer();
  codec.encode(writer, before, after);
  return writer.bytes;
};
