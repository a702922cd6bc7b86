// Splits a text into lines or words. All replicas must split alike, so characters are classified by
// fixed ranges: `\p{L}` and Intl.Segmenter depend on the platform's version of Unicode.
import { isLegacy } from '../replay/legacy-rules.ts'

/** Returns tokens whose concatenation is the text. */
export type Split = (text: string) => readonly string[]

const LETTER = String.raw`[0-9A-Za-z\u00c0-\u1fff\u2c00-\u2dff\u3040-\ud7ff\uf900-\ufdff\u{10000}-\u{1cfff}\u{20000}-\u{3ffff}]`
/** ASCII, Arabic-Indic, Persian, Devanagari and full-width digits. */
const DIGIT = String.raw`[0-9\u0660-\u0669\u06f0-\u06f9\u0966-\u096f\uff10-\uff19]`
/** A separator between digits, as in 10.50, 1,000, 12:30 and 2024-01-15, or the sign of an exponent. */
const INSIDE_NUMBER = String.raw`(?:(?<=${DIGIT})[-.,:/'_\u00a0\u2009\u2019\u202f\u066b\u066c\uff0c\uff0e]|(?<=${DIGIT}[eE])[-+])(?=${DIGIT})`
/** The sign or the leading decimal point of a number. */
const BEFORE_NUMBER = String.raw`(?:[-+\u2212]?\.?(?=${DIGIT}))?`
/** Combining marks, joiners, variation selectors, skin tones and tags, which extend a grapheme. */
const EXTEND = String.raw`(?:\u200d[^\s]?|[\u0300-\u036f\u1ab0-\u1aff\u1dc0-\u1dff\u200c\u20d0-\u20ff\u302a-\u302f\u3099\u309a\ufe00-\ufe0f\ufe20-\ufe2f\uff9e\uff9f\u{1f3fb}-\u{1f3ff}\u{e0020}-\u{e01ef}])`
/** A national flag is a pair of regional indicators. */
const FLAG = String.raw`[\u{1f1e6}-\u{1f1ff}]{2}`
/**
 * Repetitions are bounded, because the regular expression engine has a limited backtracking stack whose size differs
 * between platforms.
 */
const REPEAT = '{0,1000}'

const WORDS = new RegExp(
  String.raw`${BEFORE_NUMBER}(?:${LETTER}|${DIGIT})(?:${LETTER}|${DIGIT}|${INSIDE_NUMBER}|${EXTEND})${REPEAT}|\s{1,1000}|(?:${FLAG}|[^])${EXTEND}${REPEAT}`,
  'gu',
)
/** vkv/4 to vkv/6 split numbers at their separators, and emoji into code points. */
const LEGACY_WORDS = new RegExp(String.raw`${LETTER}+|\s+|[^]`, 'gu')

export const lines: Split = (text) => text.match(/[^\n]*\n|[^\n]+$/g) ?? []

/** Splits into words, runs of white space, and other graphemes. A number or an emoji is one token. */
export const words: Split = (text) => text.match(isLegacy() ? LEGACY_WORDS : WORDS) ?? []
