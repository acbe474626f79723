import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/**
 * - `serve PORT` answers one request on each connection.
 * - `download HOST PORT BYTES SECONDS` and `upload HOST PORT BYTES SECONDS` transfer a file on a new connection. An
 *   upload ends with the server's confirmation. Both give up after SECONDS, and print a {@link Transfer}.
 */

export interface Transfer {
  /** From the first SYN on. */
  readonly seconds: number;
  /** The bytes that have reached the client. */
  readonly received: number;
  readonly isComplete: boolean;
}

/** A request is the size of the upload and the size of the answer, each as a u48. */
const REQUEST_BYTES = 12;
const PIECE = Buffer.alloc(256 * 1024, 7);

const [role = "", host = "", port = "0", bytes = "0", seconds = "0"] = process.argv.slice(2);
if (role === "serve")
  createServer({ noDelay: true }, (socket) => void answer(socket).catch(() => socket.destroy())).listen(
    Number(host),
    "0.0.0.0",
    () => process.stdout.write("listening\n"),
  );
else {
  const result = await (role === "upload" ? transfer(Number(bytes), 1) : transfer(0, Number(bytes)));
  process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
}

async function answer(socket: Socket): Promise<void> {
  socket.on("error", () => {});
  let request = Buffer.alloc(0);
  let received = 0;
  for await (const piece of socket) {
    if (request.length < REQUEST_BYTES) request = Buffer.concat([request, piece]);
    received += piece.length;
    if (request.length >= REQUEST_BYTES && received === REQUEST_BYTES + request.readUIntBE(0, 6))
      await send(socket, request.readUIntBE(6, 6));
  }
}

async function send(socket: Socket, length: number): Promise<void> {
  for (let left = length; left > 0 && !socket.destroyed; left -= PIECE.length)
    await new Promise<unknown>((resolve) => socket.write(PIECE.subarray(0, left), resolve));
}

async function transfer(uploadBytes: number, answerBytes: number): Promise<Transfer> {
  const request = Buffer.alloc(REQUEST_BYTES);
  request.writeUIntBE(uploadBytes, 0, 6);
  request.writeUIntBE(answerBytes, 6, 6);
  const startedAt = performance.now();
  const socket = connect({ host, port: Number(port), noDelay: true });
  let received = 0;
  socket.on("data", (piece) => {
    received += piece.length;
    if (received === answerBytes) socket.destroy();
  });
  socket.write(request);
  void send(socket, uploadBytes);
  setTimeout(() => socket.resetAndDestroy(), Number(seconds) * 1000);
  await once(socket, "close");
  return { seconds: (performance.now() - startedAt) / 1000, received, isComplete: received === answerBytes };
}
