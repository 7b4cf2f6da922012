/**
 * Recognizes other protocols on the Kafka port, to give a useful error. Typical sources are health checks from load
 * balancers and Kubernetes, browsers, and clients that are configured for TLS. A Kafka frame starts with its length, so
 * the first four bytes of another protocol would otherwise be reported as a size of hundreds of megabytes.
 *
 * Only input that is already rejected is examined. A frame with a valid length is never treated as another protocol.
 */

/** The first four bytes of the HTTP methods and of the HTTP/2 preface. */
const HTTP = new Set(["GET ", "HEAD", "POST", "PUT ", "PATC", "DELE", "OPTI", "CONN", "TRAC", "PRI "])
const TLS_HANDSHAKE = 0x16
const TLS_MAJOR_VERSION = 3

/**
 * Returns an error message if the bytes at `pos` start a known protocol, and undefined otherwise. At least four bytes
 * must be available.
 */
export const otherProtocol = (bytes: Uint8Array, pos: number): string | undefined => {
  if (bytes[pos] === TLS_HANDSHAKE && bytes[pos + 1] === TLS_MAJOR_VERSION) {
    return "the client uses TLS, but this port does not: set the client's security.protocol to PLAINTEXT (ssl: false)"
  }
  const word = String.fromCharCode(bytes[pos]!, bytes[pos + 1]!, bytes[pos + 2]!, bytes[pos + 3]!)
  return HTTP.has(word)
    ? "the client uses HTTP, but this port uses the Kafka protocol: a health check should only open a TCP connection"
    : undefined
}
