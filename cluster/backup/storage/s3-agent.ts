// The HTTPS connections to S3. They follow AWS_CA_BUNDLE, HTTPS_PROXY and NO_PROXY, which the SDK ignores.

import { readFileSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { Agent, type AgentOptions, request as httpsRequest, type RequestOptions } from "node:https";
import type { Duplex } from "node:stream";
import { refusal } from "../faults.js";

type Connected = (error: Error | null, socket: Duplex) => void;

const tunnelTimeoutMs = 5000;

export function agentFor(env: NodeJS.ProcessEnv): Agent {
  const options = { keepAlive: true, maxSockets: 50, ...(env.AWS_CA_BUNDLE && { ca: readBundle(env.AWS_CA_BUNDLE) }) };
  const proxy = env.https_proxy || env.HTTPS_PROXY;
  if (!proxy) return new Agent(options);
  return new TunnelAgent(options, proxyUrlOf(proxy), (env.no_proxy || env.NO_PROXY || "").split(/[\s,]+/));
}

function readBundle(path: string): string {
  const remedy = "set AWS_CA_BUNDLE to a file of certificates in PEM format";
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw refusal(`${path} cannot be read (${Object(error).code}): ${remedy}`);
  }
  if (!text.includes("CERTIFICATE-----")) throw refusal(`${path} holds no certificate: ${remedy}`);
  return text;
}

/** The message omits the value, which may contain a password. */
function proxyUrlOf(given: string): URL {
  const text = given.includes("://") ? given : `http://${given}`;
  if (URL.canParse(text) && /^https?:/i.test(text)) return new URL(text);
  throw refusal("HTTPS_PROXY is not the address of an HTTP proxy: write it as http://HOST:PORT");
}

class TunnelAgent extends Agent {
  constructor(
    options: AgentOptions,
    private readonly proxy: URL,
    /** Hosts and domains that are reached directly, each with an optional port, or `*`. */
    private readonly exempt: readonly string[],
  ) {
    super(options);
  }

  override createConnection(options: RequestOptions, connected?: Connected): Duplex | null | undefined {
    const host = options.host ?? "";
    if (connected === undefined || this.isExempt(host, options.port)) return super.createConnection(options);
    const { protocol, hostname, port, username, password } = this.proxy;
    const path = `${host.includes(":") ? `[${host}]` : host}:${options.port}`;
    const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString("base64");
    const headers = { host: path, ...(username !== "" && { "proxy-authorization": `Basic ${login}` }) };
    const address = { host: hostname.replace(/^\[|\]$/g, ""), port, ca: this.options.ca, agent: false };
    const send = protocol === "https:" ? httpsRequest : httpRequest;
    const tunnel = send({ ...address, method: "CONNECT", path, headers, timeout: tunnelTimeoutMs });
    const fail = (why: string): void => {
      const error = new Error(`the proxy ${this.proxy.host} of HTTPS_PROXY failed: ${why}`);
      Reflect.apply(connected, undefined, [error]);
    };
    tunnel.once("timeout", () => tunnel.destroy(new Error("it does not answer")));
    tunnel.once("error", ({ message }) => fail(message));
    tunnel.once("connect", ({ statusCode }, socket) => {
      socket.setTimeout(0);
      const tunnelled = { ...options, socket };
      const secure = statusCode === 200 ? super.createConnection(tunnelled) : undefined;
      if (secure != null) return connected(null, secure);
      socket.destroy();
      fail(`it answered with status ${statusCode}`);
    });
    tunnel.end();
    return undefined;
  }

  private isExempt(host: string, port: RequestOptions["port"]): boolean {
    const names = [host, `${host}:${port}`].map((name) => `.${name.toLowerCase()}`);
    const covers = (entry: string): boolean =>
      names.some((name) => name.endsWith(`.${entry.toLowerCase().replace(/^\*?\./, "")}`));
    return this.exempt.some((entry) => entry === "*" || (entry !== "" && covers(entry)));
  }
}
