// The clients of this clone's bundle, with the types of their sources.
import type * as Clerk from '@coppice/clerk'
import type * as Vkv from '@coppice/vkv'
import { entryOf } from './builds.ts'

export const { connect } = (await import(entryOf('index'))) as typeof Vkv
export const { connectAdmin, connectClerk } = (await import(entryOf('clerk'))) as typeof Clerk
