/** How a client reaches a cluster, and the same in the options of each client library. */
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"

/** A SCRAM user of a TLS listener. */
export interface Login {
  readonly user: string
  readonly password: string
  /** The CA of the nodes' certificates, in PEM. */
  readonly ca: string
}

export interface Cluster {
  /** One or more addresses, separated by commas. */
  readonly bootstrap: string
  readonly login?: Login | undefined
}

/** The addresses alone are enough for a cluster without logins. */
export type Contact = string | Cluster

export const clusterOf = (contact: Contact): Cluster => (typeof contact === "string" ? { bootstrap: contact } : contact)

/** Returns the factor for a client's short timeouts. With TLS and a login, each new connection takes far longer. */
export const patienceOf = (login: Login | undefined): number => (login === undefined ? 1 : 4)

export const transportOf = (login: Login | undefined): Pick<KafkaClientOptions, "login" | "tls"> =>
  login === undefined ? {} : { login: { user: login.user, password: login.password }, tls: { authorities: login.ca } }

export function clientOptions(contact: Contact): KafkaClientOptions {
  const { bootstrap, login } = clusterOf(contact)
  return { bootstrap, ...transportOf(login) }
}

/** For the queue library and for Platformatic's client. */
export const saslOptions = (login: Login | undefined) =>
  login && {
    tls: { ca: login.ca },
    sasl: { mechanism: "SCRAM-SHA-256", username: login.user, password: login.password } as const
  }

export const kafkaJsOptions = (login: Login | undefined) =>
  login && {
    ssl: { ca: login.ca },
    sasl: { mechanism: "scram-sha-512", username: login.user, password: login.password } as const
  }

export function queueOptions(contact: Contact) {
  const { bootstrap, login } = clusterOf(contact)
  return { brokers: bootstrap.split(","), ...saslOptions(login) }
}
