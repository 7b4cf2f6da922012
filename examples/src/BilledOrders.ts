import { existsSync, mkdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"

/** A set of order ids that survives a crash, with one file per id. A real service would use a database table. */
export class BilledOrders {
  readonly directory: string

  constructor(directory: string) {
    this.directory = directory
    mkdirSync(directory, { recursive: true })
  }

  has(id: string): boolean {
    return existsSync(join(this.directory, id))
  }

  add(id: string): void {
    writeFileSync(join(this.directory, id), "")
  }
}
