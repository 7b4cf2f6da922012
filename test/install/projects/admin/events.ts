import { connectAdmin } from "chronik-effect/admin/promises"

const admin = connectAdmin()
// Without `follow: false`, the loop keeps waiting for new events.
for await (const { atMs, kind, text } of admin.events({ last: 10, follow: false })) {
  console.log(new Date(atMs).toISOString(), kind, text)
}
