/** Adds the command line's flags to the errors of the Kafka client, whose messages name none. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { SettingAdvice } from "@chronik-effect/client/connection/PortMismatch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { isUntrusted } from "@chronik-effect/platform/net/NetClient.ts"
import type { FlagPrefix } from "./LoginFlags.ts"

export const settingAdvice = (prefix: FlagPrefix = ""): SettingAdvice => ({
  addTls: `pass --${prefix}tls-ca with the CA's PEM file, or "--${prefix}tls-ca system" for a public CA`,
  removeTls: `remove --${prefix}tls-ca${prefix === "" ? ", CHRONIK_TLS_CA" : ""} and any SSL protocol in --${prefix}command-config`,
  addLogin: `pass --${prefix}user, --${prefix}token-file, --${prefix}token-command or --${prefix}command-config`,
  setCertificate: `pass --${prefix}client-cert, or set ssl.keystore.location in a --${prefix}command-config file`,
  setAddress: `pass its address with ${prefix === "" ? "--bootstrap-server" : "--from"}`
})

/** Returns the error's message as a sentence, followed by the flag that resolves the error. */
export function withFlagAdvice({ reason, message }: ClientError, prefix: FlagPrefix = ""): string {
  const sentence = endSentence(message)
  if (reason._tag === "mechanism-not-offered")
    return `${sentence} A command reads it in a --${prefix}command-config file, or takes --${prefix}sasl-mechanisms.`
  if (reason._tag === "tls-failed" && isUntrusted(reason.code))
    return `${sentence} Pass --${prefix}tls-ca with the PEM file of the CA that signed it.`
  // The source of a mirror may be another product, with other flags.
  if (reason._tag === "advertised-unreachable" && prefix === "") return `${sentence} Start it with --advertised-addr.`
  // The responses to a commit, a join and InitProducerId have no field for a message.
  if (reason._tag === "broker-error" && reason.code === ErrorCode.POLICY_VIOLATION && !reason.detail && prefix === "")
    return `${sentence} A node rejects new groups and transactional ids while its limit "memory" is full. "chronik-effect doctor" says whether it is.`
  return sentence
}
