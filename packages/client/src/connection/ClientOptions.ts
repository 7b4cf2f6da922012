/** The options of a Kafka client, and what follows from them. */
import { anonymous, type Principal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { ClientTls, Connect } from "@chronik-effect/platform/net/NetClient.ts"
import type { ClientError } from "./ClientError.ts"
import { mechanismOf } from "./ClientLogin.ts"
import type { ConnectionOptions } from "./Connection.ts"
import type { SettingAdvice } from "./PortMismatch.ts"

/** A client as the broker sees it. Only a client inside a node knows its `host`. */
export interface Caller {
  readonly principal: Principal
  readonly host?: string
  /** The SASL mechanism of a password. It can change with the first connection. */
  readonly mechanism?: string | undefined
}

/** Only the broker knows the principal of a token or a certificate. */
export function callerOf({ login, tls }: KafkaClientOptions): Caller | undefined {
  if (login === undefined) return tls?.cert || tls?.pfx ? undefined : { principal: anonymous }
  return "user" in login && !login.token
    ? {
        principal: userPrincipal(login.user),
        get mechanism() {
          return mechanismOf(login)
        }
      }
    : undefined
}

export interface KafkaClientOptions {
  /** A comma-separated list of `host:port`. The default port is 9092. */
  readonly bootstrap: string
  readonly clientId?: string | undefined
  /** The timeout for connecting, for each response, and for all attempts of a retried call together. */
  readonly timeoutMs?: number | undefined
  /** Whether to wait for a broker that is not up yet, for example in a script that has just started it. */
  readonly waitForBroker?: boolean | undefined
  /** A call that any broker can serve also tries the next one if a broker is silent for this long. Default: `SILENT_MS`. */
  readonly passOverMs?: number | undefined
  /**
   * For a client that only reads, and can use partial results: `unlessSilent` and `atResponding` leave out a broker that is
   * silent for this long, even if the cluster has not replaced it. Default: never.
   */
  readonly leaveOutAfterMs?: number | undefined
  /** For how long the last metadata may tell the first attempt of a call where the brokers and the controller are. Default: 0. */
  readonly reuseBrokersMs?: number | undefined
  /** Maps a broker's advertised address to the address to connect to, for callers that know a better route. */
  readonly reach?: ((broker: BrokerAddress) => BrokerAddress) | undefined
  readonly login?: ConnectionOptions["login"]
  readonly tls?: ClientTls | undefined
  /** The user whom plans warn about losing access. It grants nothing. Default: the user of `login`. */
  readonly caller?: Caller | undefined
  /** The caller's names for these options, with which the error of a first connection gives a remedy. */
  readonly advice?: SettingAdvice | undefined
  /** Replaces the TCP transport. A failed first connection then gets no diagnosis. */
  readonly connect?: Connect | undefined
  /** Called once, with the current error, when a call has been retried for a second. */
  readonly onWaiting?: ((error: ClientError) => void) | undefined
}

export interface BrokerAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

export type Address = Pick<BrokerAddress, "host" | "port">

export const keyOf = ({ host, port }: Address): string => `${host}:${port}`

const DEFAULT_PORT = 9092

/** Parses a list such as `a:1,b,[::1]:3`. Returns undefined if a part is not an address. */
export function parseBootstrap(text: string): ReadonlyArray<{ host: string; port: number }> | undefined {
  const addresses: Array<{ host: string; port: number }> = []
  for (const part of text.split(",").map((piece) => piece.trim())) {
    if (part === "") continue
    const match = /^(?:\[([^\]]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(part)
    const port = match?.[3] === undefined ? DEFAULT_PORT : Number(match[3])
    if (match === null || port < 1 || port > 65_535) return undefined
    addresses.push({ host: (match[1] ?? match[2])!, port })
  }
  return addresses.length === 0 ? undefined : addresses
}
