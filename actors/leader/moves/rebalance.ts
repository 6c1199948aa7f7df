export { planMoves } from "../rebalance.js";
