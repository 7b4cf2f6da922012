/**
 * The only error that a decoder throws: the peer's bytes are not a valid protocol message.
 *
 * Only external input causes it. A value that this program cannot encode is a bug and fails an assertion instead. Like
 * Kafka, the listener closes a connection that sends such bytes.
 */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError"
}
