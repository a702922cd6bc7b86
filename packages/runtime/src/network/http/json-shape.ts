// Bounds the nesting and the number of elements of JSON before it is parsed. `JSON.parse` needs about 50 bytes of memory
// for each byte of a text such as [[[[...]]]].

/**
 * Returns the end of a sentence that says which limit the text exceeds, or undefined. A token is a string, a number, an
 * escape sequence or a punctuation mark. The time that this takes is bounded by the limits and a scan of the text.
 */
export function jsonShapeProblem(
  text: string,
  limits: { readonly depth: number; readonly tokens: number },
): string | undefined {
  const outside = /["{}[\],]|-?\d[\d.eE+-]*/g
  // Some encoders escape each slash of base64, so that escape is not counted.
  const inside = /"|\\[^/]/g
  let pattern = outside
  for (let at = 0, depth = 0, tokens = 0; ;) {
    pattern.lastIndex = at
    const found = pattern.exec(text)?.[0]
    if (found === undefined) return undefined
    at = pattern.lastIndex
    if (pattern === outside || found !== '"') tokens++
    if (tokens > limits.tokens) return `has more than ${limits.tokens} elements`
    if (found === '"') pattern = pattern === outside ? inside : outside
    else if (found === '}' || found === ']') depth = Math.max(0, depth - 1)
    else if ((found === '{' || found === '[') && ++depth > limits.depth)
      return `is nested more than ${limits.depth} levels deep`
  }
}
