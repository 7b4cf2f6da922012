/**
 * Renders rows of text as an aligned table. Alignment is set per column. Control characters are escaped, because
 * clients choose many of the names.
 */
import { printable } from "@chronik-effect/core/base/Printable.ts"

export interface Column {
  readonly title: string
  readonly align?: "left" | "right"
}

export function renderTable(columns: ReadonlyArray<Column>, given: ReadonlyArray<ReadonlyArray<string>>): string {
  const rows = given.map((row) => row.map(printable))
  const widths = columns.map((column, i) => Math.max(column.title.length, ...rows.map((row) => (row[i] ?? "").length)))
  const line = (cells: ReadonlyArray<string>) =>
    columns
      .map((column, i) => {
        const cell = cells[i] ?? ""
        return column.align === "right" ? cell.padStart(widths[i]!) : cell.padEnd(widths[i]!)
      })
      .join("  ")
      .trimEnd()
  return [line(columns.map((column) => column.title)), ...rows.map(line)].join("\n")
}
