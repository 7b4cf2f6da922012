/**
 * Finds out what a port speaks, after a connection to it has failed.
 *
 * A probe sends fixed bytes and no credentials, not even a client certificate. That is why it may skip the verification of
 * the server, and may leave out TLS. Its sockets never leave this module.
 *
 * This module has no imports, because the admin client also runs outside Node.
 */

export interface ProbeTarget {
  readonly host: string
  readonly port: number
  /** The name to send in a TLS handshake. Defaults to the host. */
  readonly servername?: string | undefined
}

export type Answer =
  | "kafka"
  | "http"
  /** A TLS record in response to plaintext. Apache Kafka sends one, and OpenSSL only closes the connection. */
  | "tls"
  /** A TLS alert about the missing client certificate. */
  | "certificate"
  /** Other bytes than TLS in response to a TLS handshake. */
  | "plaintext"
  | "silence"
  /** The connection failed or closed, or its bytes belong to no known protocol. */
  | "unknown"

/** What a port has answered without TLS, and with it. */
export interface PortAnswers {
  readonly plain: Answer
  readonly secure: Answer
}

const PROBE_MS = 2_000
/** The probe with TLS waits this long for the one without. */
const HEAD_START_MS = 250

const CORRELATION_ID = "prob"
/** ApiVersions version 0 without a client id. Every listener serves it before a login. */
const API_VERSIONS = `\0\0\0\x0a\0\x12\0\0${CORRELATION_ID}\xff\xff`
const HTTP_REQUEST = "HEAD / HTTP/1.0\r\n\r\n"

/** Returns whether an error code is a TLS alert with which a server rejects the client's certificate, or the lack of one. */
export const isCertificateAlert = (code: string): boolean => /^ERR_SSL_.*_ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(code)

function answerOf(code: string): Answer {
  if (isCertificateAlert(code)) return "certificate"
  return code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG" ? "plaintext" : "unknown"
}

/** Returns undefined if too few bytes have arrived. */
function answerIn(bytes: string): Answer | undefined {
  if (bytes.startsWith("HTTP/")) return "http"
  if (bytes.startsWith("\x15\x03")) return "tls"
  if (bytes.length < 8) return undefined
  return bytes.startsWith(CORRELATION_ID, 4) ? "kafka" : "unknown"
}

const exchange = (target: ProbeTarget, isSecure: boolean, request: string, signal: AbortSignal): Promise<Answer> =>
  new Promise((resolve) => {
    const net = process.getBuiltinModule("node:net")
    const { host, port, servername = net.isIP(host) === 0 ? host : undefined } = target
    const socket = isSecure
      ? process.getBuiltinModule("node:tls").connect({ host, port, servername, rejectUnauthorized: false })
      : net.connect({ host, port })
    const cancel = (): void => end("unknown")
    const end = (answer: Answer): void => {
      signal.removeEventListener("abort", cancel)
      socket.destroy()
      resolve(answer)
    }
    let bytes = ""
    signal.addEventListener("abort", cancel)
    let hasAsked = false
    socket.setTimeout(PROBE_MS, () => end(hasAsked ? "silence" : "unknown"))
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => end(answerOf(code)))
    socket.on("close", cancel)
    socket.on("data", (chunk: Buffer) => {
      bytes += chunk.toString("latin1")
      const answer = answerIn(bytes)
      if (answer !== undefined) end(answer)
    })
    socket.once(isSecure ? "secureConnect" : "connect", () => {
      hasAsked = true
      socket.write(request, "latin1")
    })
  })

/** Some HTTP servers wait for the end of a line, which a Kafka request lacks. */
async function ask(target: ProbeTarget, isSecure: boolean, signal: AbortSignal): Promise<Answer> {
  const answer = await exchange(target, isSecure, API_VERSIONS, signal)
  return answer === "silence" ? exchange(target, isSecure, HTTP_REQUEST, signal) : answer
}

/** Takes at most a few seconds, and never rejects. */
export async function probePort(target: ProbeTarget, signal: AbortSignal): Promise<PortAnswers> {
  const asked = ask(target, false, signal)
  const early = await Promise.race([asked, new Promise((done) => setTimeout(done, HEAD_START_MS).unref())])
  // A plaintext Kafka port would log a TLS handshake as a client's mistake.
  if (early === "kafka" || signal.aborted) return { plain: await asked, secure: "unknown" }
  const [plain, secure] = await Promise.all([asked, ask(target, true, signal)])
  return { plain, secure }
}
