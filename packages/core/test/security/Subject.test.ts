import { expect, it } from "vitest"
import { subjectOf } from "../../src/security/Subject.ts"

/** The output of Java 25's `new X500Principal(der).getName()`, and the DER. */
const NAMES = [
  ["CN=al,O=a\\=b,C=DE", "3028310b3009060355040613024445310c300a060355040a0c03613d62310b300906035504030c02616c"],
  [
    "1.2.840.113549.1.9.1=#16076140782e6f7267,CN=al",
    "3025310b300906035504030c02616c3116301406092a864886f70d01090116076140782e6f7267"
  ],
  ["CN=al+UID=7", "301e311c300906035504030c02616c300f060a0992268993f22c6401010c0137"],
  ["UID=7+CN=al", "301e311c300f060a0992268993f22c6401010c0137300906035504030c02616c"],
  ["STREET=r,ST=s,L=l", "3024310a300806035504070c016c310a300806035504080c0173310a300806035504090c0172"],
  ["OU=u,DC=org", "302131133011060a0992268993f22c64011916036f7267310a3008060355040b0c0175"],
  ["2.999.1=#0c0178,2.5.4.5=#13023432", "3019310b3009060355040513023432310a300806038837010c0178"],
  ['CN=\\#\\,\\+\\<\\>\\;\\"\\\\/', "30143112301006035504030c09232c2b3c3e3b225c2f"],
  ["CN=\\ \\ a b\\ \\\r", "30123110300e06035504030c072020612062200d"],
  ["CN=a\\00b\nc", "3010310e300c06035504030c056100620a63"],
  ["CN=Jörg 李", "30143112301006035504030c094ac3b6726720e69d8e"],
  ["CN=Jörg", "300f310d300b060355040314044af67267"],
  ["CN=Jö", "300f310d300b06035504031e04004a00f6"],
  ["CN=#1c0400000061", "300f310d300b06035504031c0400000061"],
  ["", "3000"]
] as const

const sequence = (hex: string) => `3082${(hex.length / 2).toString(16).padStart(4, "0")}${hex}`
const certificate = (name: string, version = "a003020102") =>
  Buffer.from(sequence(sequence(`${version}020101300030003000${name}3000`)), "hex")

it.each(NAMES)("writes %j as Java does, in certificates with and without a version", (text, name) => {
  expect(subjectOf(certificate(name))).toBe(text)
  expect(subjectOf(certificate(name, ""))).toBe(text)
})

it("returns no name for a subject that it can only partly read", () => {
  const [, name] = NAMES[0]
  const whole = certificate(name)
  for (let end = 0; end < whole.length; end++) expect(subjectOf(whole.subarray(0, end))).toBeUndefined()
  expect(subjectOf(certificate(name.replace("13024445", "13034445")))).toBeUndefined()
})

it.each([
  ["an indefinite length", "30800000"],
  ["an attribute without a value", "3009310730050603550403"],
  ["an empty attribute", "300431023000"],
  ["a part that ends early", "3003310130"]
])("returns no name for a subject with %s", (_, name) => expect(subjectOf(certificate(name))).toBeUndefined())

it.each([
  ["a byte order mark, which would make it another user's", "efbbbf616c", "\ufeffal"],
  ["more than 255 bytes", "61".repeat(300), "a".repeat(300)]
])("keeps a name with %s", (_, bytes, text) => {
  const value = sequence(bytes).replace("30", "0c")
  const part = sequence(sequence(`0603550403${value}`)).replace("30", "31")
  expect(subjectOf(certificate(sequence(part)))).toBe(`CN=${text}`)
})
