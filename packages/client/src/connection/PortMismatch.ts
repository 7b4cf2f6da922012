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
import type { ClientReason, SpecificReason } from "./ClientReason.ts"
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
const codeIn = (reason: ClientReason | undefined): string =>
  reason?._tag === "connection-closed"
    ? reason.detail
    : reason?._tag === "tls-failed" || reason?._tag === "connect-failed"
      ? reason.code
      : ""

/** Returns whether the peer has closed the connection, which it may do during a TLS handshake. */
export const wasDropped = ({ kind, reason }: ClientError): boolean =>
  kind === "closed" || ["ECONNRESET", "EPIPE"].includes(codeIn(reason))

/** Returns whether something has accepted the connection, and has then not behaved as a broker. */
const wasAccepted = (error: ClientError): boolean =>
  wasDropped(error) || error.kind === "certificate" || error.kind === "protocol"

function withoutTls({ plain, secure }: PortAnswers, address: string): SpecificReason | undefined {
  if (plain === "kafka") return undefined
  // An ingress may pass TLS on to a broker, and answer plaintext with an HTTP error.
  if (secure === "kafka") return { _tag: "tls-required", address }
  if (plain === "http" || secure === "http") return { _tag: "http-port", address }
  return plain === "tls" || secure === "certificate" ? { _tag: "tls-required", address } : undefined
}

function withTls(
  { plain, secure }: PortAnswers,
  address: string,
  tls: ClientTls,
  error: ClientError | undefined
): SpecificReason | undefined {
  if (secure === "http" || (secure === "plaintext" && plain === "http")) return { _tag: "http-port", address }
  if (secure !== "kafka" && secure !== "certificate")
    return plain === "kafka" ? { _tag: "tls-not-offered", address } : undefined
  if (error === undefined || !wasDropped(error)) return undefined
  // Node closes a connection without an alert if it rejects the certificate.
  if (hasCertificate(tls)) return { _tag: "client-certificate-rejected", address }
  return secure === "certificate" ? { _tag: "client-certificate-required", address } : undefined
}

/** Returns the mismatch between a port and the client, if there is evidence. Without `error`, the attempt has not ended. */
export const diagnose = Effect.fnUntraced(function* (
  { host, port }: { readonly host: string; readonly port: number },
  tls: ClientTls | undefined,
  error?: ClientError
): Effect.fn.Return<ClientError | undefined> {
  const [address, code] = [`${host}:${port}`, codeIn(error?.reason)]
  if (isCertificateAlert(code)) {
    return errorFor(
      hasCertificate(tls)
        ? { _tag: "client-certificate-rejected", address, code }
        : { _tag: "client-certificate-required", address }
    )
  }
  if (error !== undefined && !wasAccepted(error)) return isMismatch(error) ? error : undefined
  const answers = yield* Effect.promise((signal) => probePort({ host, port, servername: tls?.servername }, signal))
  const reason = tls === undefined ? withoutTls(answers, address) : withTls(answers, address, tls, error)
  // While a broker starts, a TLS proxy may close the connection without an alert too, or show a default certificate.
  const retriable =
    reason?._tag === "client-certificate-rejected" || (error?.kind === "certificate" && answers.secure === "http")
  return reason && errorFor(reason).with({ retriable })
})

/**
 * Returns an error if the listener requires SASL. The request names a mechanism and no user. A listener without SASL
 * rejects it, and keeps the connection open.
 */
export const missingLoginOf = (connection: Connection): Effect.Effect<ClientError | undefined, ClientError> =>
  connection.offered.has(SaslHandshakeApi.key)
    ? Effect.map(
        connection.requestIn(SaslHandshakeApi, 1, { mechanism: DEFAULT_MECHANISM }),
        ({ errorCode, mechanisms }) =>
          (errorCode === ErrorCode.NONE || errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM) && mechanisms.length > 0
            ? errorFor({ _tag: "login-required", address: connection.address, offered: mechanisms })
            : undefined
      )
    : Effect.undefined
