/** The other side broke the protocol, because of a bug or an attack. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}
