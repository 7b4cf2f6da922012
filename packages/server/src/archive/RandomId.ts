/** The random parts of the archive's names. */
import { randomBytes } from "@chronik-effect/client/io/Runtime.ts"

/** Returns 64 random bits in hexadecimal. */
export const randomId = (): string => Array.from(randomBytes(8), (byte) => byte.toString(16).padStart(2, "0")).join("")
