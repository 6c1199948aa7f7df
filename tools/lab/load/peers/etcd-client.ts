// A gRPC client for three methods of etcd. Field numbers are those of etcd's api/etcdserverpb/rpc.proto. Keys and
// values are declared as strings, which have the same encoding as bytes.

import { Client, credentials } from "@grpc/grpc-js";
import protobuf from "protobufjs";

const { root } = protobuf.parse(`
  syntax = "proto3";
  message Header { uint64 member = 2; }
  message KeyValue { string value = 5; }
  message RangeRequest { string key = 1; }
  message RangeResponse { repeated KeyValue kvs = 2; }
  message PutRequest { string key = 1; string value = 2; }
  message PutResponse {}
  message StatusRequest {}
  message StatusResponse { Header header = 1; uint64 leader = 4; }
`);

export interface EtcdClient {
  /** A linearizable read. */
  get(key: string): Promise<string | undefined>;
  put(key: string, value: string): Promise<unknown>;
  isLeader(): Promise<boolean>;
  close(): Promise<void>;
}

export function openEtcd(port: number): EtcdClient {
  const options = { "grpc.enable_http_proxy": 0, "grpc.enable_channelz": 0, "grpc.enable_retries": 0 };
  const client = new Client(`ipv4:127.0.0.1:${port}`, credentials.createInsecure(), options);
  const range = method<{ kvs: { value: string }[] }>(client, "KV", "Range");
  const put = method(client, "KV", "Put");
  const status = method<{ header: { member: unknown }; leader: unknown }>(client, "Maintenance", "Status");
  return {
    get: async (key) => (await range({ key })).kvs[0]?.value,
    put: (key, value) => put({ key, value }),
    isLeader: () => status({}).then(({ header, leader }) => String(header.member) === String(leader)),
    close: async () => client.close(),
  };
}

function method<Reply>(client: Client, service: string, name: string): (request: object) => Promise<Reply> {
  const path = `/etcdserverpb.${service}/${name}`;
  const [requestType, replyType] = [root.lookupType(`${name}Request`), root.lookupType(`${name}Response`)];
  const encode = (request: object): Buffer => Buffer.from(requestType.encode(request).finish());
  const decode = (bytes: Buffer): Reply => replyType.decode(bytes) as Reply;
  return (request) =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(path, encode, decode, request, (error, reply) =>
        reply === undefined ? reject(error) : resolve(reply),
      );
    });
}
