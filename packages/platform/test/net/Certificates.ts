/** Certificates that are issued while this module loads, so that a run of mutants pays for them once. */
import { isPresent, PROGRAMS } from "../../../../test/ci/Programs.ts"
import { authority, chained, distrusted, type Issued, leaf } from "../../../../test/security/Issuer.ts"

function issueAll() {
  const [old, renewed, a, b] = [authority("ca"), authority("ca"), authority("a"), authority("b")]
  const team = authority("team", { by: renewed })
  const unit = authority("unit", { by: team })
  const expired = authority("ca", { isExpired: true })
  /** Intermediate CAs, of which each has signed the one before it. */
  const line = [unit, team]
  while (line.length < 10) line.unshift(authority(`level${line.length}`, { by: line[0]! }))
  return {
    ...{ old, renewed, team, unit, expired },
    distrustedTeam: distrusted(team),
    aByB: authority("a", { by: b, keyOf: a }),
    bByA: authority("b", { by: a, keyOf: b }),
    ann: leaf("ann", { by: renewed }),
    bob: leaf("bob", { by: old }),
    rsa: leaf("rsa", { by: renewed, algorithm: "rsa" }),
    pss: leaf("pss", { by: renewed, algorithm: "pss" }),
    late: leaf("late", { by: expired }),
    member: chained(leaf("member", { by: team }), team),
    tenLinks: chained(leaf("ten", { by: line[1]! }), ...line.slice(1)),
    elevenLinks: chained(leaf("eleven", { by: line[0]! }), ...line),
    large: leaf("large", { by: renewed, extensions: [`nsComment=${"x".repeat(20_000)}`] }),
    signer: leaf("signer", { by: renewed, extensions: ["extendedKeyUsage=codeSigning"] }),
    clientOnly: leaf("client", { by: renewed, extensions: ["extendedKeyUsage=clientAuth"] })
  } satisfies Record<string, Issued>
}

export type Name = keyof ReturnType<typeof issueAll>

const ALL = isPresent(PROGRAMS.openssl) ? issueAll() : undefined

/** For tests with the tag `openssl`. */
export const issued = (name: Name): Issued => ALL![name]
