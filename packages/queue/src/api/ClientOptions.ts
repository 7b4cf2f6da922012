/** Turns the options of a library's connection into those of the Kafka client. */
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { type ClientTls, tlsProblem } from "@chronik-effect/platform/net/NetClient.ts"
import * as Result from "effect/Result"
import { TIMER_MS_MAX } from "./OptionChecks.ts"
import { QueueError } from "./QueueError.ts"
import type { ConnectOptions, OAuthOptions, SaslOptions, TlsSettings } from "./Types.ts"

function clientTlsOf(caller: string, { ca, cert, key, passphrase, servername }: TlsSettings): ClientTls {
  const invalid = (problem: string): QueueError =>
    new QueueError("CONFIG", `${caller}: the tls option is invalid. ${problem}`)
  const textOf = (bytes: Uint8Array): string =>
    Result.getOrThrowWith(decodeText(bytes), (why) => invalid(`A buffer ${why}. Pass PEM text in UTF-8.`))
  const pemOf = (given: TlsSettings["ca"]): string | undefined =>
    given &&
    [given]
      .flat()
      .map((one) => (typeof one === "string" ? one : textOf(one)))
      .join("\n")
  const tls = { authorities: pemOf(ca), cert: pemOf(cert), key: pemOf(key), passphrase, servername }
  const problem = tlsProblem(tls)
  if (problem !== undefined) throw invalid(problem)
  return tls
}

const loginOf = (sasl: SaslOptions | OAuthOptions): KafkaClientOptions["login"] =>
  sasl.mechanism === "OAUTHBEARER"
    ? { fetchToken: () => sasl.token() }
    : { user: sasl.username, password: sasl.password, mechanism: sasl.mechanism }

/** Throws a `QueueError` if the certificates or the key are invalid. */
export const clientOptionsOf = (
  caller: string,
  { brokers, clientId, requestTimeoutMs, tls, sasl }: ConnectOptions
): KafkaClientOptions => ({
  bootstrap: brokers.join(),
  clientId: clientId ?? "chronik-effect-queue",
  // Requests carry their timeout in 32 bits.
  timeoutMs: requestTimeoutMs && Math.min(requestTimeoutMs, TIMER_MS_MAX),
  // A worker's start makes a dozen calls at the controller in a row.
  reuseBrokersMs: 1_000,
  advice: {
    addTls: 'set the option "tls"',
    removeTls: 'remove the option "tls"',
    addLogin: 'set the option "sasl"',
    setCertificate: 'set "cert" and "key" in the option "tls"',
    setAddress: 'put its address in the option "brokers"'
  },
  tls: typeof tls === "object" ? clientTlsOf(caller, tls) : tls ? {} : undefined,
  // `QUEUE_OPTIONS` has checked the mechanism.
  login: sasl && loginOf(sasl as SaslOptions | OAuthOptions)
})
