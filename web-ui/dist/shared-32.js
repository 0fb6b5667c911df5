import{G as o,b as r,oa as e}from"./shared-1.js";function a({children:p}){let t=e(()=>import("./explore.js")).data.value;return o(r,{children:t&&p(t)})}export{a};
