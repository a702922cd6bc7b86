// Finds the properties that the client's bundle for browsers may rename, which an application's minifier cannot know.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The objects of these modules stay within the clerk, the link or the view that has created them. */
const PRIVATE =
  /^(clerk\/dist\/client\/(routing\/|writes\/|reads\/|calls\/|(clerk|watches)\.js)|runtime\/dist\/link\/|vkv\/dist\/client\/compat\/typed\/)/
/** Members of further objects that stay within the bundle. The servers' code has its own instances of the parsed operations. */
const LISTED = [
  '(key|value|once|inner|known|expected|next)(Start|End)|(guards|comparisons|success|failure)At',
  'hasExpected|hasNext|bindsKeys|parseOther|parseKnownAs|anyValue|knownAs|keepMs',
  'unfilled|onTaken|allRevoked|enteredAt|firstUnder|wasBlocked|noteListing|stopListening|differences',
  'asJudged|recentReads|streamed|checkMismatch|encodeUpdate|encodesBytes|isWeighed|fetched|isPattern|chooseOperation',
  'behindStart|revokedAt|isPresent|renewalTimeoutMs|keepAliveTimeoutMs|resumedUnobserved|hasWaited|giveAllBack',
  'first(Incomplete|RequestId|ReadId)|lastContactAt|waitingBytes|onRefused|liveBytes|hasNoEffect',
  'bytesLeft|fragmentBytes|isSettled|isForeign|onServerLost|onMemberLost|onCompleted|sendBytes|isPatient|returning',
  'userKey|releaseMarkers|onOwnReplies|owesAnswer|onStarted|isCrowded|isQueued|receivedBytes|onClusterId|takeMarkers',
]
/** The packages that run in a browser. */
const CLIENT = /^(protocol|runtime|clerk|vkv|mergeable|machine)\/dist\/.*\.(js|d\.ts)$/

/** Matches the members that only those modules declare and use, and that no string names. */
export function privateNames(packages) {
  const declared = new Set()
  const others = new Set()
  for (const path of readdirSync(packages, { recursive: true })) {
    const file = path.replaceAll('\\', '/')
    // An earlier bundle has all names.
    if (!CLIENT.test(file) || file === 'vkv/dist/browser.js') continue
    const code = readFileSync(join(packages, file), 'utf8').replace(/^ *(\/\/|\/\*\*|\*[ /]).*$/gm, '')
    const isPrivate = PRIVATE.test(file)
    for (const name of code.match(isPrivate ? /(?<=['"])\w+(?=['"])/g : /(?<![#\w])\w+/g) ?? []) others.add(name)
    if (!isPrivate || !file.endsWith('.d.ts')) continue
    for (const [, name] of code.matchAll(/^ +(?:readonly |get )?([a-z]\w{4,})\??[(:]/gm)) declared.add(name)
  }
  return new RegExp(
    `^(${[...declared]
      .filter((name) => !others.has(name))
      .concat(LISTED)
      .join('|')})$`,
  )
}
