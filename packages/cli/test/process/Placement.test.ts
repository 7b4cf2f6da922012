/** The process trees of tools that a test cannot start. `connect/Confirm.test.ts` uses real shells. */
import { expect, test } from "vitest"
import { fromProc, fromPs, type Placement, placementOf } from "../../src/process/Placement.ts"

const WORDS = "apply kafka.yaml -b a:1"
const OWN = `node /bin/chronik-effect ${WORDS}`

/** The processes have the ids 1, 2 and so on. Each is its group and its command line, and is the child of the one before. */
type Chain = ReadonlyArray<readonly [group: number, commandLine: string] | undefined>

function placementIn(chain: Chain, foreground: number = chain.at(-1)![0]): Placement {
  return placementOf(chain.length, WORDS.split(" "), (pid) => {
    const one = chain[pid - 1]
    return (
      one && {
        parent: pid - 1,
        group: one[0],
        foreground: one[1].startsWith("sshd") ? -1 : foreground,
        commandLine: one[1]
      }
    )
  })
}

const sudo = (group: number, id: number): Chain => [
  [group, `sudo chronik-effect ${WORDS}`],
  [id + 1, `sudo chronik-effect ${WORDS}`],
  [id + 2, OWN]
]

test.each<[string, Chain, Placement]>([
  ["docker exec -it", [[1, OWN]], "inherited"],
  [
    "docker exec -it with a script",
    [
      [1, "sh /clean.sh"],
      [1, OWN]
    ],
    "inherited"
  ],
  [
    "ssh -t",
    [
      [1, "sshd: ann@pts/0"],
      [2, `sh -c chronik-effect ${WORDS}`],
      [2, OWN]
    ],
    "inherited"
  ],
  ["sudo with a terminal of its own", [[1, "-zsh"], ...sudo(2, 2)], "typed"],
  ["sudo in a script", [[1, "-zsh"], [2, "sh deploy.sh"], ...sudo(2, 3)], "inherited"],
  [
    "a target with the command's name",
    [
      [1, "-zsh"],
      [2, "make apply"],
      [2, OWN]
    ],
    "inherited"
  ],
  [
    "the last of several commands",
    [
      [1, "-zsh"],
      [2, `sh -c date\nchronik-effect ${WORDS}`],
      [2, OWN]
    ],
    "inherited"
  ],
  ["a hidden shell", [undefined, [2, OWN]], "inherited"],
  ["a hidden script", [undefined, [1, OWN]], "inherited"]
])("%s", (_, chain, placement) => {
  expect(placementIn(chain)).toBe(placement)
})

test("only a job in the foreground counts as typed", () => {
  const chain: Chain = [
    [1, "-bash"],
    [2, OWN]
  ]
  expect([2, 1, 0, -1].map((group) => placementIn(chain, group))).toEqual(["typed", "background", "unknown", "unknown"])
})

test.runIf(process.platform === "linux")("ps, which macOS needs, has the same facts as /proc", () => {
  expect(fromProc(process.pid)).toMatchObject({ parent: process.ppid })
  expect(fromPs(process.pid)).toEqual(fromProc(process.pid))
  expect([fromProc(2 ** 30), fromPs(2 ** 30)]).toEqual([undefined, undefined])
})
