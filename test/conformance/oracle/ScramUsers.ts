/**
 * Sets up the same SCRAM users on both brokers, with a SASL listener next to the default listener. The brokers
 * themselves, and the client that creates the users, connect to the default listener.
 */

import { pbkdf2Sync } from "node:crypto"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { DescribeUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { parseScramChallenge } from "@chronik-effect/core/security/ScramMessages.ts"
import { clientProof, SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { Effect } from "effect"
import type { NodePorts } from "../../kafka/Launcher.ts"
import type { Run } from "./Run.ts"
import type { Side, Wire } from "./Wire.ts"

export interface Login {
  readonly user: string
  readonly mechanism: "SCRAM-SHA-256" | "SCRAM-SHA-512"
}

export const ADMIN: Login = { user: "admin", mechanism: "SCRAM-SHA-512" }
export const GUEST: Login = { user: "guest", mechanism: "SCRAM-SHA-256" }
const PASSWORD = "a password of both"
const ITERATIONS = 4_096
const SALT = Buffer.from("the same salt")

const listeners = (open: number, login: number, more = "") =>
  `PLAINTEXT://127.0.0.1:${open},SASL_PLAINTEXT://127.0.0.1:${login}${more}`

const SCRAM_USERS: Readonly<Record<string, string>> = {
  "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
  "super.users": "User:ANONYMOUS;User:admin"
}

/** Returns the settings for chronik-effect. */
export const loginSettings = (open: number, login: number): Readonly<Record<string, string>> => ({
  ...SCRAM_USERS,
  listeners: listeners(open, login)
})

/** Returns the settings for Kafka, which also needs a controller listener. */
export const kafkaLoginSettings = (ports: NodePorts, login: number): Readonly<Record<string, string>> => {
  const all = listeners(ports.client, login, `,CONTROLLER://127.0.0.1:${ports.controller}`)
  const scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
  return {
    ...SCRAM_USERS,
    listeners: all,
    "advertised.listeners": all,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": scram,
    "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": scram
  }
}

/** Creates the users, with the same salted password on both brokers. */
export const createUsers = async (run: Run): Promise<void> => {
  const upsertions = [ADMIN, GUEST].map(({ user, mechanism }) => {
    const [digest, length] = mechanism === "SCRAM-SHA-256" ? (["sha256", 32] as const) : (["sha512", 64] as const)
    const saltedPassword = pbkdf2Sync(PASSWORD, SALT, ITERATIONS, length, digest)
    return {
      name: user,
      mechanism: SCRAM_MECHANISMS.get(mechanism)!,
      iterations: ITERATIONS,
      salt: SALT,
      saltedPassword
    }
  })
  await run.ask(AlterUserScramCredentialsApi, { deletions: [], upsertions })
  // A Kafka broker sees the users a moment after its controller.
  await run.waitUntil("users", DescribeUserScramCredentialsApi, { users: null }, ({ results }) => results.length === 2)
}

/** Makes each new connection of the side authenticate, unless its name starts with "unauthenticated". */
export const enableAuthentication = async (side: Side, port: number): Promise<void> => {
  await side.close()
  side.saslListener = {
    port,
    enter: async (name, wire) => {
      if (!name.startsWith("unauthenticated")) await authenticate(wire, name.startsWith("guest") ? GUEST : ADMIN)
    }
  }
}

const authenticate = async (wire: Wire, { user, mechanism }: Login): Promise<void> => {
  const ask = async <Req, Res>(api: Api<Req, Res>, version: number, value: Partially<Req>): Promise<Res> => {
    const response = await wire.ask(Buffer.concat(encodeRequestFrame(api, version, 0, "oracle", value)))
    if (typeof response === "string")
      throw new Error(`${user} got no response during authentication: the connection is ${response}`)
    return decodeResponse(api, version, response, 0, response.length).value
  }
  const say = async (text: string): Promise<string> => {
    const { errorCode, errorMessage, authBytes } = await ask(SaslAuthenticateApi, 2, { authBytes: Buffer.from(text) })
    if (errorCode !== 0) throw new Error(`Authentication of ${user} failed: ${errorCode} ${errorMessage}`)
    return Buffer.from(authBytes).toString()
  }
  await ask(SaslHandshakeApi, 1, { mechanism })
  const first = `n=${user},r=oracle`
  const challenge = await say(`n,,${first}`)
  const { nonce, salt, iterations } = parseScramChallenge(challenge)!
  const final = `c=biws,r=${nonce}`
  const key = SCRAM_MECHANISMS.get(mechanism)!
  const said = `${first},${challenge},${final}`
  const { proof } = await Effect.runPromise(clientProof(key, PASSWORD, Buffer.from(salt, "base64"), iterations, said))
  await say(`${final},p=${Buffer.from(proof).toString("base64")}`)
}

/** Compares the responses to clients that fail to authenticate. */
export const sendUnauthenticated = async (run: Run): Promise<void> => {
  const [wrong, early, plain] = ["unauthenticated 1", "unauthenticated 2", "unauthenticated 3"] as const
  for (const message of ["n,,n=nobody,r=oracle", "", "n=guest,r=oracle", "n,a=admin,n=guest,r=oracle"]) {
    await run.ask(SaslHandshakeApi, { mechanism: "SCRAM-SHA-256" }, { version: 1, on: wrong })
    await run.ask(SaslAuthenticateApi, { authBytes: Buffer.from(message) }, { version: 2, on: wrong })
    await Promise.all([run.kafka.drop(wrong), run.ours.drop(wrong)])
  }
  await run.ask(MetadataApi, { topics: [] }, { version: 12, on: early })
  await run.ask(SaslHandshakeApi, { mechanism: "PLAIN" }, { version: 1, on: plain })
}
