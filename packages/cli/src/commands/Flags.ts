/** Reads the flags of a command. */
import type { Parsed } from "../args/Command.ts"

export const isSet = (parsed: Parsed, name: string): boolean => parsed.flags.get(name)?.[0] === "true"
