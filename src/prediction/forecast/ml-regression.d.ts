// ml-regression ships no types. The one class used here is typed in the package that implements it.
declare module "ml-regression" {
  export { default as MultivariateLinearRegression } from "ml-regression-multivariate-linear";
}
