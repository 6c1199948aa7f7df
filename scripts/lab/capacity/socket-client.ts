// The former path of the socket client.

export { SocketClient } from "../load/socket-client.js";
