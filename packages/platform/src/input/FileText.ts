/** Decodes a text file, and rejects an encoding that would give the wrong characters. */
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import * as Result from "effect/Result"
import { usage } from "../terminal/CliFailure.ts"

export const fileText = (bytes: Uint8Array, path: string): string =>
  Result.getOrThrowWith(decodeText(bytes), (why) => usage(`The file ${path} ${why}. Save it as UTF-8.`))
