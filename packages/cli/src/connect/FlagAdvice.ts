/** Adds the command line's flags to the errors of the Kafka client, whose messages name none. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import type { FlagPrefix } from "./LoginFlags.ts"

/** Returns the error's message as a sentence, followed by the flag that resolves the error. */
export function withFlagAdvice({ reason, message }: ClientError, prefix: FlagPrefix = ""): string {
  const sentence = endSentence(message)
  if (reason._tag === "mechanism-not-offered")
    return `${sentence} A command reads it in a --${prefix}command-config file.`
  // The source of a mirror may be another product, with other flags.
  if (reason._tag === "advertised-unreachable" && prefix === "") return `${sentence} Start it with --advertised-addr.`
  return sentence
}
