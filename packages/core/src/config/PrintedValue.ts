/** The spelling in which Kafka describes a config value. Kafka parses the text that was set, and prints the result. */
import { type ConfigType, listElements } from "./ConfigDefinition.ts"

/** Returns the value as Kafka prints it. A text that does not parse stays as it is. */
export const printedValue = (type: ConfigType, text: string): string => {
  const trimmed = text.trim()
  switch (type) {
    case "boolean":
      return /^(true|false)$/i.test(trimmed) ? trimmed.toLowerCase() : text
    case "short":
    case "int":
    case "long":
      return /^[+-]?\d{1,20}$/.test(trimmed) ? String(BigInt(trimmed)) : text
    case "double":
      return /^[\d.e+-]+$/i.test(trimmed) && Number.isFinite(Number(trimmed)) ? javaDouble(Number(trimmed)) : text
    case "list":
      return [...new Set(listElements(text))].join()
    default:
      return trimmed
  }
}

/** Java always prints a fraction, and uses an exponent outside the range from 0.001 to 10 million. */
const javaDouble = (value: number): string => {
  const isPlain = value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7)
  const [digits = "", exponent] = (isPlain ? String(value) : value.toExponential()).split("e")
  return `${digits}${digits.includes(".") ? "" : ".0"}${exponent === undefined ? "" : `E${Number(exponent)}`}`
}
