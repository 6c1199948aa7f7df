// Generates test certificates with openssl: valid ones, an expired one, and one from another CA.

import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

export interface Pair {
  readonly cert: string;
  readonly key: string;
}

export interface Certificates {
  readonly ca: string;
  readonly server: Pair;
  /** For the IP address only, no name. */
  readonly byAddress: Pair;
  readonly client: Pair;
  readonly expired: Pair;
  /** Issued by `foreignCa`. */
  readonly foreign: Pair;
  readonly foreignCa: string;
}

const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
const current = ["-days", "2"];
const past = ["-startdate", "200101000000Z", "-enddate", "200102000000Z"];
/** Only `openssl ca` accepts explicit dates in all versions, and it needs a configuration file. */
const authorityConfig = `[ca]
default_ca = test
[test]
database = issued.txt
rand_serial = yes
new_certs_dir = .
default_md = sha256
copy_extensions = copy
policy = names
[names]
commonName = supplied
`;

/** Returns undefined if openssl is not installed. */
export async function drawCertificates(folder: string): Promise<Certificates | undefined> {
  const at = (name: string): string => join(folder, name);
  const openssl = (...words: string[]) => run("openssl", words, { cwd: folder });
  const authority = async (name: string): Promise<void> => {
    const ends = ["-keyout", `${name}.key`, "-out", `${name}.pem`, "-subj", `/CN=${name}`, "-days", "2"];
    await openssl("req", "-x509", ...curve, ...ends);
  };
  const everyName = "IP:127.0.0.1,DNS:localhost";
  const pair = async (name: string, ca: string, validity: readonly string[], names = everyName): Promise<Pair> => {
    const ends = ["-keyout", `${name}.key`, "-out", `${name}.csr`, "-subj", `/CN=${name}`];
    await openssl("req", ...curve, ...ends, "-addext", `subjectAltName=${names}`);
    const signed = ["-config", "ca.cnf", "-cert", `${ca}.pem`, "-keyfile", `${ca}.key`];
    await openssl("ca", "-batch", "-notext", "-in", `${name}.csr`, ...signed, ...validity, "-out", `${name}.pem`);
    return { cert: at(`${name}.pem`), key: at(`${name}.key`) };
  };
  const isThere = await openssl("version").then(
    () => true,
    () => false,
  );
  if (!isThere) return undefined;
  await Promise.all([writeFile(at("ca.cnf"), authorityConfig), writeFile(at("issued.txt"), "")]);
  await Promise.all([authority("ca"), authority("foreign-ca")]);
  const server = await pair("server", "ca", current);
  const byAddress = await pair("by-address", "ca", current, "IP:127.0.0.1");
  const client = await pair("client", "ca", current);
  const expired = await pair("expired", "ca", past);
  const foreign = await pair("foreign", "foreign-ca", current);
  return { ca: at("ca.pem"), server, byAddress, client, expired, foreign, foreignCa: at("foreign-ca.pem") };
}
