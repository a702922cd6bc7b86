// The parts of the AWS SDK and of the proxy agents that backups use. The package has them in one file of their own
// (scripts/package/bundle-aws.mjs), so a user installs nothing more, and a process loads them only for S3.
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  paginateListObjectsV2,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3'
import { fromHttp, fromIni, fromInstanceMetadata, fromTokenFile } from '@aws-sdk/credential-providers'
import { parseKnownFiles } from '@smithy/core/config'
import { ConfiguredRetryStrategy } from '@smithy/core/retry'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import { HttpProxyAgent } from 'http-proxy-agent'
import { HttpsProxyAgent } from 'https-proxy-agent'

export const aws = {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  ConfiguredRetryStrategy,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  fromHttp,
  fromIni,
  fromInstanceMetadata,
  fromTokenFile,
  GetObjectCommand,
  HttpProxyAgent,
  HttpsProxyAgent,
  ListMultipartUploadsCommand,
  NodeHttpHandler,
  paginateListObjectsV2,
  parseKnownFiles,
  S3Client,
  UploadPartCommand,
}
