/** Reads the value of a setting that is on or off. */
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

export function readSwitch(text: string, where: string): boolean {
  const word = text.trim().toLowerCase()
  if (["true", "1", "yes", "on"].includes(word)) return true
  if (["false", "0", "no", "off", ""].includes(word)) return false
  throw usage(`${where} must be true or false, but is "${text}".`)
}
