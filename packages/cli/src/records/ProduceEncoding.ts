/** The flags of `produce` that choose schemas. The registry's client is loaded only if one of them is given. */

import type { SchemaChoice } from "@chronik-effect/client/registry/RecordEncoder.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { RecordPart } from "@chronik-effect/schemas/records/Framing.ts"
import * as Result from "effect/Result"
import type { Parsed } from "../args/Command.ts"
import type { Encoding } from "./RecordInput.ts"

function choiceOf(parsed: Parsed, flag: string): SchemaChoice | undefined {
  const [subject, version, message] = [flag, `${flag}-version`, `${flag}-message`].map(
    (name) => parsed.flags.get(name)?.[0]
  )
  if (subject === undefined) {
    if (version === undefined && message === undefined) return undefined
    throw usage(`--${flag}-${version === undefined ? "message" : "version"} requires --${flag}.`)
  }
  return { subject, message, version: readVersion(version, `--${flag}-version`) }
}

/** Returns undefined for the latest version. */
export const readVersion = (text: string | undefined, name: string): number | undefined =>
  text === undefined || text === "latest" ? undefined : readInt(text, name, 1, 2 ** 31 - 1, "a version")

export async function encodingOf(parsed: Parsed, warnOnce: (message: string) => void): Promise<Encoding | undefined> {
  const choices = { key: choiceOf(parsed, "key-schema"), value: choiceOf(parsed, "schema") }
  const parts = (["key", "value"] satisfies Array<RecordPart>).filter((part) => choices[part] !== undefined)
  if (parts.length === 0) return undefined
  const { withRegistry } = await import("../connect/WithRegistry.ts")
  const { makeRecordEncoder } = await import("@chronik-effect/client/registry/RecordEncoder.ts")
  const encode = await withRegistry(parsed, (client) => makeRecordEncoder(client, choices, warnOnce))
  const [kept, flag] = choices.key === undefined ? (["key", "--key-schema"] as const) : (["value", "--schema"] as const)
  return {
    parts,
    encode: (record, place) => {
      if (!parts.includes(kept) && record.originals?.[kept] !== undefined)
        warnOnce(`Without ${flag}, a ${kept} keeps the schema id of its original, which differs in another registry.`)
      return Result.getOrThrowWith(encode(record, place), ({ message }) => usage(message))
    }
  }
}
