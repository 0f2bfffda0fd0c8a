// Wine 8 cannot set the keep-alive delay of a socket, and so fails each connection that asks for one.
process.binding('tcp_wrap').TCP.prototype.setKeepAlive = () => 0;
