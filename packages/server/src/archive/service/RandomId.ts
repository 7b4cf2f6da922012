/** The random parts of the archive's names. */
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"

/** Returns 64 random bits in hexadecimal. */
export const randomId = (): string => runtime.randomBytes(8).toHex()
