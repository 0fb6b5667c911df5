import{X as p}from"./shared-8.js";import{c as t,d as o}from"./shared-2.js";function i({children:e}){let r=p(()=>import("./explore.js")).data.value;return t(o,null,r&&e(r))}export{i as a};
