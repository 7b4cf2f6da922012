/** Adds findings to a result that is a list. A JSON array has no fields, so its first row carries them. */
import type { Finding } from "@chronik-effect/core/model/Reason.ts"

export const withFindings = <Row extends object>(
  rows: ReadonlyArray<Row>,
  findings: ReadonlyArray<Finding>
): ReadonlyArray<Row> => (findings.length === 0 ? rows : rows.map((row, at) => (at === 0 ? { ...row, findings } : row)))
