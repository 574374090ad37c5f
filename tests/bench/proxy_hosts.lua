-- A script for wrk, which requests the hosts in its arguments in turn.
local requests, position = {}, 0

function init(hosts)
    for index, host in ipairs(hosts) do
        wrk.headers.Host = host
        requests[index] = wrk.format()
    end
end

function request()
    position = position % #requests + 1
    return requests[position]
end
