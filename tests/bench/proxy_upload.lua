-- A script for wrk, which posts a body of the size in its argument.
function init(arguments)
    wrk.method = "POST"
    wrk.body = string.rep("x", tonumber(arguments[1]))
end
