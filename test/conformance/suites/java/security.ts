/**
 * Cases for AclCommand, and for SCRAM credentials with ConfigCommand. The broker has an authorizer, and the tools
 * connect as a super user.
 */
import { doesNotMatch, match } from "node:assert/strict"
import type { Cases } from "../Suite.ts"
import type { JavaTools } from "./JavaTools.ts"

const ACL = "org.apache.kafka.tools.AclCommand"
const CONFIG = "org.apache.kafka.tools.ConfigCommand"

export const SECURED: Readonly<Record<string, string>> = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS"
}

export const securityCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  const acl = (...args: ReadonlyArray<string>) => tools.admin(ACL, ...args)

  await cases.add("AclCommand allows and denies, lists and removes", async () => {
    const alice = ["--allow-principal", "User:alice", "--operation", "Read", "--operation", "Describe"]
    match(await acl("--add", ...alice, "--topic", "orders"), /principal=User:alice.*operation=READ/)
    await acl("--add", "--deny-principal", "User:bob", "--deny-host", "10.0.0.1", "--operation", "All", "--topic", "*")
    const listed = await acl("--list")
    match(listed, /resourceType=TOPIC, name=orders, patternType=LITERAL/)
    match(listed, /principal=User:bob, host=10\.0\.0\.1, operation=ALL, permissionType=DENY/)
    match(
      await acl("--list", "--topic", "orders", "--resource-pattern-type", "match"),
      /User:alice[\s\S]*User:bob|User:bob[\s\S]*User:alice/
    )
    await acl("--remove", "--force", ...alice, "--topic", "orders")
    doesNotMatch(await acl("--list"), /User:alice/)
  })

  await cases.add("AclCommand supports --producer, --consumer and prefixed patterns", async () => {
    const prefixed = ["--topic", "pay-", "--resource-pattern-type", "prefixed"]
    await acl("--add", "--allow-principal", "User:writer", "--producer", ...prefixed)
    await acl("--add", "--allow-principal", "User:reader", "--consumer", "--topic", "pay-in", "--group", "billing")
    const listed = await acl("--list", "--principal", "User:writer")
    match(listed, /name=pay-, patternType=PREFIXED/)
    for (const operation of ["WRITE", "DESCRIBE", "CREATE"]) match(listed, new RegExp(`operation=${operation}`))
    match(await acl("--list", "--principal", "User:reader"), /resourceType=GROUP, name=billing/)
  })

  await cases.add("ConfigCommand adds, describes and deletes SCRAM credentials", async () => {
    const user = ["--entity-type", "users", "--entity-name", "alice"]
    const password = "SCRAM-SHA-256=[iterations=8192,password=secret],SCRAM-SHA-512=[password=secret]"
    await tools.admin(CONFIG, "--alter", ...user, "--add-config", password)
    const described = await tools.admin(CONFIG, "--describe", ...user)
    match(described, /SCRAM-SHA-256=iterations=8192/)
    match(described, /SCRAM-SHA-512=iterations=4096/)
    await tools.admin(CONFIG, "--alter", ...user, "--delete-config", "SCRAM-SHA-256")
    doesNotMatch(await tools.admin(CONFIG, "--describe", ...user), /SCRAM-SHA-256/)
    await tools.rejects(/does not exist/, CONFIG, "--alter", ...user, "--delete-config", "SCRAM-SHA-256")
  })
}
