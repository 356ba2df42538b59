// Writes and reads the values of a binary message: varints, doubles and JSON.

const encoder = new TextEncoder(), decoder = new TextDecoder();
const double = new DataView(new ArrayBuffer(8)), doubleBytes = new Uint8Array(double.buffer);

export class Writer {
  /** Lowering it discards the bytes beyond. */
  length = 0;
  #bytes = new Uint8Array(256);

  /** @param {number} value a safe integer that is not negative */
  uint(value) {
    const bytes = this.#reserve(8);
    for (; value > 127; value = Math.floor(value / 128)) bytes[this.length++] = value % 128 | 128;
    bytes[this.length++] = value;
  }

  /** Leaves space for `fill`. @param {number} size */
  skip(size) {
    this.#reserve(size);
    this.length += size;
  }

  /** Writes a varint of exactly `size` bytes. @param {number} at @param {number} size @param {number} value below 2 ** 31 */
  fill(at, size, value) {
    for (let i = 0; i < size; i++, value >>= 7) this.#bytes[at + i] = value & 127 | (i < size - 1 ? 128 : 0);
  }

  /** @param {number} value */
  double(value) {
    double.setFloat64(0, value);
    this.append(doubleBytes);
  }

  /** @param {unknown} value */
  json(value) {
    const text = encoder.encode(JSON.stringify(value));
    this.uint(text.length);
    this.append(text);
  }

  /** @param {Uint8Array} bytes */
  append(bytes) {
    this.#reserve(bytes.length).set(bytes, this.length);
    this.length += bytes.length;
  }

  /** The bytes so far. They are valid until the next write. */
  get bytes() {
    return this.#bytes.subarray(0, this.length);
  }

  /** @param {number} size */
  #reserve(size) {
    if (this.length + size <= this.#bytes.length) return this.#bytes;
    const larger = new Uint8Array(2 * (this.length + size));
    larger.set(this.#bytes);
    return this.#bytes = larger;
  }
}

/** Each method throws if the message is malformed. */
export class Reader {
  #bytes;
  #at = 0;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.#bytes = bytes;
  }

  get isAtEnd() {
    return this.#at === this.#bytes.length;
  }

  uint() {
    for (let value = 0, unit = 1; unit <= 2 ** 49 && !this.isAtEnd; unit *= 128) {
      const byte = this.#bytes[this.#at++];
      value += (byte & 127) * unit;
      if (byte < 128 && value <= Number.MAX_SAFE_INTEGER) return value;
    }
    throw malformed();
  }

  double() {
    doubleBytes.set(this.#take(8));
    const value = double.getFloat64(0);
    if (!Number.isFinite(value)) throw malformed();
    return value;
  }

  /** @returns {unknown} */
  json() {
    return JSON.parse(decoder.decode(this.#take(this.uint())));
  }

  /** @param {number} size */
  #take(size) {
    if (size > this.#bytes.length - this.#at) throw malformed();
    return this.#bytes.subarray(this.#at, this.#at += size);
  }
}

export const malformed = () => new SyntaxError("malformed binary message");
