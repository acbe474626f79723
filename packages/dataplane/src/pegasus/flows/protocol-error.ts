/** The other side broke the protocol, by a bug or an attack. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}
