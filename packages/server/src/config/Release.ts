/** What this node's release supports. Only a simulation replaces it, to run several releases in one process. */
import { FORMATS, type Formats } from "@chronik-effect/core/metadata/Formats.ts"
import { Context } from "effect"
import { VERSION } from "./Version.ts"

export interface Release {
  readonly version: string
  readonly formats: Formats
}

export const Release: Context.Reference<Release> = Context.Reference<Release>("chronik/Release", {
  defaultValue: () => ({ version: VERSION, formats: FORMATS })
})
