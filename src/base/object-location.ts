/** A prefix of a bucket in object storage, with all that it takes to reach it. Never log one. */
export type ObjectLocation = S3Location | BlobLocation;

interface Place {
  /** Azure calls it a container. */
  readonly bucket: string;
  /** Without a slash at either end; empty for the whole bucket. */
  readonly prefix: string;
  /** Such as `https://s3.eu-west-1.amazonaws.com`. Azure's may have a path, without a slash at its end. */
  readonly endpoint: string;
}

export interface S3Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** A token that another program renews, and the role for which STS exchanges it. */
export interface WebIdentity {
  readonly tokenFile: string;
  readonly roleArn: string;
  readonly sessionName: string;
  readonly stsEndpoint: string;
}

export type S3Location = Place & { readonly region: string } & (
    | S3Keys
    | WebIdentity
    | { readonly credentialsFile: string; readonly profile: string }
  );

export type BlobLocation = Place &
  (
    | { readonly account: string; readonly accountKey: string }
    | { readonly sharedAccessSignature: string }
    | { readonly tokenFile: string }
  );
