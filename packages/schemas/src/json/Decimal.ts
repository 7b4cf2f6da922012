/** A JSON number with all its digits. A double cannot tell neighboring 64-bit integers apart, or divide 19.99 by 0.01. */

export class Decimal {
  /** The number as it was written. */
  readonly text: string
  readonly sign: number
  /** The value is `sign * digits * 10 ** exponent`. The digits have no leading or trailing zeros, so zero has none. */
  readonly digits: string
  readonly exponent: number

  /** `text` must be a valid JSON number. */
  constructor(text: string) {
    const [, whole, fraction = "", exponent = "0"] = /(\d+)(?:\.(\d+))?(?:e(.+))?/i.exec(text)!
    const all = whole + fraction
    let start = 0
    let end = all.length
    while (all[start] === "0") start++
    while (end > start && all[end - 1] === "0") end--
    this.text = text
    this.digits = all.slice(start, end)
    this.sign = start === end ? 0 : text[0] === "-" ? -1 : 1
    this.exponent = start === end ? 0 : Number(exponent) - fraction.length + all.length - end
  }

  get isInteger(): boolean {
    return this.exponent >= 0
  }

  /** The same text for all spellings of a value, such as 1, 1.0 and 10e-1. */
  get key(): string {
    return `${this.sign < 0 ? "-" : ""}0${this.digits}e${this.exponent}`
  }

  /** Returns a negative number if this value is the smaller one, and 0 if both are equal. */
  compare(other: Decimal): number {
    if (this.sign !== other.sign) return this.sign - other.sign
    const magnitude = this.digits.length + this.exponent - other.digits.length - other.exponent
    if (magnitude !== 0) return this.sign * magnitude
    return this.digits === other.digits ? 0 : this.digits < other.digits ? -this.sign : this.sign
  }

  isMultipleOf(divisor: Decimal): boolean {
    if (this.sign === 0) return true
    if (this.exponent < divisor.exponent) return false
    // A divisor of n digits has fewer than 4n factors of 2 or 5, so more zeros cannot change the result.
    const zeros = Math.min(this.exponent - divisor.exponent, 4 * divisor.digits.length)
    return (BigInt(this.digits) * 10n ** BigInt(zeros)) % BigInt(divisor.digits) === 0n
  }
}
