// The error messages of log formats before 5. Replies are part of the replicated state, so an old entry must replay with
// the message that it first had. These sentences must never change.

const messages = new WeakMap<object, string>()

/** Attaches to `error` the message that it had before log format 5, and returns the error. */
export function formerly<T extends Error>(error: T, message: string): T {
  messages.set(error, message)
  return error
}

export const legacyMessageOf = (error: Error | undefined): string | undefined => error && messages.get(error)

function surrogateIn(text: string): string {
  const at = text.search(/\p{Surrogate}/u)
  return `it has half a character (\\u${text.charCodeAt(at).toString(16)} at ${at}), for which there are no bytes`
}

export const LEGACY = {
  notData: (kind: string) => `${kind} is no data`,
  promise: 'a promise is no data: a command answers at once, and "context.emit" has others do what takes time',
  notAtom: (kind: string) => `${kind} cannot be a key or an element: use texts or numbers`,
  illFormed: (text: string) => `a text cannot be stored: ${surrogateIn(text)}`,
  circular: 'it contains itself',
  tooDeep: 'it is nested too deeply, or contains itself',
  effectName: (name: string) => `no effect can be called ${name}: names with $ are taken`,
  groupName: (quoted: string) => `${quoted} is no name of a group`,
  commandName: (group: string, kind: string) => `a call to ${group}: ${kind} is no command`,
  noThen: (command: string, group: string, then: string) =>
    `a call of ${command} in ${group}: there is no command ${then} to get the answer`,
  topicType: (kind: string) => `a topic is a text, not ${kind}`,
  topic: (topic: string) => `${JSON.stringify(topic.slice(0, 100))} is no topic: ${surrogateIn(topic)}`,
  published: (limit: number, topic: string) =>
    `one command can publish ${limit} bytes, and this one has reached more with ${topic}`,
  later: 'use context.after(), or leave it to the program that calls',
  delay: (quoted: string) => `${quoted} is no time to wait: write '60s' or milliseconds`,
}
