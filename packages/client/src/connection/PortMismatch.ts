/**
 * Explains why a first connection has failed, if the port does not match the client's settings.
 *
 * Only what a port has said counts as evidence. A port that refuses, closes or stays silent may belong to a broker that is
 * still starting, so it gets no diagnosis, and the caller keeps waiting for it.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import { isCertificateAlert, type PortAnswers, probePort } from "@chronik-effect/platform/net/PortProbe.ts"
import * as Effect from "effect/Effect"
import { type ClientError, errorFor } from "./ClientError.ts"
import { DEFAULT_MECHANISM } from "./ClientLogin.ts"
import type { ClientReason } from "./ClientReason.ts"
import type { Connection } from "./Connection.ts"

/** How a front end tells its user to change the client's settings. Each is a phrase such as "pass --user". */
export interface SettingAdvice {
  readonly addTls: string
  readonly removeTls: string
  readonly addLogin: string
  readonly setCertificate: string
  readonly setAddress: string
}

const REMEDIES: { readonly [Tag in ClientReason["_tag"]]?: (advice: SettingAdvice) => string } = {
  "tls-required": ({ addTls }) => `To use TLS, ${addTls}.`,
  "tls-not-offered": ({ removeTls }) => `Connect to a TLS listener, or ${removeTls}.`,
  "login-required": ({ addLogin }) => `To authenticate, ${addLogin}.`,
  "client-certificate-required": ({ setCertificate }) => `To present one, ${setCertificate}.`,
  "client-certificate-rejected": ({ setCertificate }) =>
    `It must be valid, and signed by a CA that the broker trusts. To present another one, ${setCertificate}.`,
  "http-port": ({ setAddress }) => `To reach a broker's Kafka port, ${setAddress}.`
}

/** Returns whether the error says that a port does not match the client's settings. */
export const isMismatch = ({ reason }: ClientError): boolean =>
  reason._tag in REMEDIES || reason._tag === "sasl-not-enabled"

export function withRemedy(error: ClientError, advice: SettingAdvice | undefined): ClientError {
  const remedy = advice && REMEDIES[error.reason._tag]?.(advice)
  return remedy === undefined ? error : error.with({ message: `${error.message} ${remedy}` })
}

const hasCertificate = (tls: ClientTls | undefined): boolean => (tls?.cert ?? tls?.pfx) !== undefined

/** Returns the code of the operating system or of OpenSSL that has ended the connection. */
function codeIn(reason: ClientReason | undefined): string {
  if (reason?._tag === "connection-closed") return reason.detail
  return reason?._tag === "tls-failed" || reason?._tag === "connect-failed" ? reason.code : ""
}

/** Returns whether the peer has closed the connection, which it may do during a TLS handshake. */
export const wasDropped = ({ kind, reason }: ClientError): boolean =>
  kind === "closed" || ["ECONNRESET", "EPIPE"].includes(codeIn(reason))

/** Returns whether something has accepted the connection, and has then not behaved as a broker. */
const wasAccepted = (error: ClientError): boolean =>
  wasDropped(error) || error.kind === "certificate" || error.kind === "protocol"

/** What the answers of a port show. `ClientReason` has a sentence for each member except `none`. */
type Mismatch =
  | "tls-required"
  | "tls-not-offered"
  | "http-port"
  | "client-certificate-required"
  | "client-certificate-rejected"
  /** The port fits the client, or has said too little. */
  | "none"

function withoutTls({ plain, secure }: PortAnswers): Mismatch {
  if (plain === "kafka") return "none"
  // An ingress may pass TLS on to a broker, and answer plaintext with an HTTP error.
  if (secure === "kafka") return "tls-required"
  if (plain === "http" || secure === "http") return "http-port"
  // The port has not shown what it serves, but it has spoken TLS.
  return plain === "tls" || secure === "certificate" ? "tls-required" : "none"
}

function withTls({ plain, secure }: PortAnswers, tls: ClientTls, error: ClientError | undefined): Mismatch {
  if (secure === "http") return "http-port"
  // HTTP without TLS counts only if the port offers no TLS, because an ingress may serve both.
  if (secure === "plaintext" && plain === "http") return "http-port"
  if (secure !== "kafka" && secure !== "certificate") return plain === "kafka" ? "tls-not-offered" : "none"
  // TLS is right for this port. Only a dropped connection points to the client's certificate.
  if (error === undefined || !wasDropped(error)) return "none"
  // Node closes a connection without an alert if it rejects the certificate.
  if (hasCertificate(tls)) return "client-certificate-rejected"
  return secure === "certificate" ? "client-certificate-required" : "none"
}

/** Returns the mismatch between a port and the client, if there is evidence. Without `error`, the attempt has not ended. */
export const diagnose = Effect.fnUntraced(function* (
  { host, port }: { readonly host: string; readonly port: number },
  tls: ClientTls | undefined,
  error?: ClientError
): Effect.fn.Return<ClientError | undefined> {
  const address = `${host}:${port}`
  const code = codeIn(error?.reason)
  // An alert is the port's own word, so it needs no probe.
  if (isCertificateAlert(code)) {
    return errorFor(
      hasCertificate(tls)
        ? { _tag: "client-certificate-rejected", address, code }
        : { _tag: "client-certificate-required", address }
    )
  }
  if (error !== undefined && !wasAccepted(error)) return isMismatch(error) ? error : undefined
  const answers = yield* Effect.promise((signal) => probePort({ host, port, servername: tls?.servername }, signal))
  const mismatch = tls === undefined ? withoutTls(answers) : withTls(answers, tls, error)
  if (mismatch === "none") return undefined
  // While a broker starts, a TLS proxy may close the connection without an alert too, or show a default certificate.
  const retriable =
    mismatch === "client-certificate-rejected" || (error?.kind === "certificate" && answers.secure === "http")
  return errorFor({ _tag: mismatch, address }).with({ retriable })
})

/**
 * Returns an error if the listener requires SASL. The request names a mechanism and no user. A listener without SASL
 * rejects it, and keeps the connection open.
 */
export const missingLoginOf = Effect.fnUntraced(function* (
  connection: Connection
): Effect.fn.Return<ClientError | undefined, ClientError> {
  if (!connection.offered.has(SaslHandshakeApi.key)) return undefined
  const { errorCode, mechanisms } = yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism: DEFAULT_MECHANISM })
  const usesSasl = errorCode === ErrorCode.NONE || errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM
  if (!usesSasl || mechanisms.length === 0) return undefined
  return errorFor({ _tag: "login-required", address: connection.address, offered: mechanisms })
})
